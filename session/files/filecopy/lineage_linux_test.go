package filecopy

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"testing"
)

// After an update, the command line is newer than the node until that has restarted.
func TestOlderEndRecognisesAFolderByItsMark(t *testing.T) {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		t.Skip(err)
	}
	host, _ := os.Hostname()
	info, err := os.Stat(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	o := endpointJob{key: [keySize]byte{1, 2, 3}}
	older := sha256.Sum256(slices.Concat(o.key[:], fmt.Appendln(boot, host, statOf(info).Dev, statOf(info).Ino)))
	if got := o.newIDKey().fileID(info); got != fileIDs(older[:fileIDSize]) {
		t.Errorf("the mark is %x, and that of older versions %x", got, older[:fileIDSize])
	}
}
