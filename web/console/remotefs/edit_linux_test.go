package remotefs

import (
	"encoding/binary"
	"os"
	"syscall"
	"testing"
)

// letClerkRead sets an ACL by which user 4711 may read, and the group may not. kind is access or default.
func letClerkRead(t *testing.T, p Path, kind string) {
	const noID = 1<<32 - 1
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	for _, entry := range [][3]uint32{{0x01, 7, noID}, {0x02, 4, 4711}, {0x04, 0, noID}, {0x10, 4, noID}, {0x20, 0, noID}} {
		acl = binary.LittleEndian.AppendUint32(acl, entry[0]|entry[1]<<16)
		acl = binary.LittleEndian.AppendUint32(acl, entry[2])
	}
	must(t, syscall.Setxattr(string(p), "system.posix_acl_"+kind, acl, 0))
}

func TestAFileThatIsCreatedAgainGainsNoReader(t *testing.T) {
	for name, prepare := range map[string]func(f *FS, folder, file Path){
		"the file has an ACL":      func(_ *FS, _, file Path) { letClerkRead(t, file, "access") },
		"the folder passes one on": func(_ *FS, folder, _ Path) { letClerkRead(t, folder, "default") },
		"the device does not tell": func(f *FS, _, _ Path) { f.conn.canReplace.Store(false) },
	} {
		f, home := device(t, nil)
		p := put(t, home+"/conf", "old")
		must(t, os.Chmod(string(p), 0o640))
		prepare(f, home, p)
		loaded, err := f.Load(p)
		must(t, err)

		must(t, f.Rename(p, home+"/moved"))
		must(t, f.Recreate(p, []byte("mine"), loaded.Access))
		if mode := stat(t, p).Mode; mode&0o077 != 0 {
			t.Errorf("%s: the new file has the mode %o", name, mode)
		}
	}
}
