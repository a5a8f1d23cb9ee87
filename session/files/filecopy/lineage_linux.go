package filecopy

import (
	"fmt"
	"io/fs"
	"os"
)

// thisMachine returns a unique identity of the running system. It includes the host name, because
// clones of a running virtual machine share their boot ID.
func thisMachine() []byte {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return nil
	}
	host, _ := os.Hostname()
	return append(boot, host+" "...)
}

// fileIdentity returns the device and inode numbers, which identify a file on this machine.
func fileIdentity(info fs.FileInfo) []byte {
	return fmt.Appendln(nil, statOf(info).Dev, statOf(info).Ino)
}
