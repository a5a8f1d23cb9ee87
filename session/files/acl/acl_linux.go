package acl

import (
	"encoding/binary"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// The tags of an ACL's entries, from linux/posix_acl.h.
const (
	aclGroup  = 0x04
	aclMask   = 0x10
	aclOthers = 0x20
)

// Present reports whether more than its mode may decide who can use f.
func Present(f *os.File) bool {
	for _, name := range []string{"system.posix_acl_access", "system.nfs4_acl", "system.cifs_acl"} {
		if _, err := unix.Fgetxattr(int(f.Fd()), name, nil); err == nil {
			return true
		}
	}
	return false
}

// deniedByTag takes the function that reads an ACL's attribute. It returns the rights that each kind
// of entry lacks, as the bits for others, or nil without an ACL.
func deniedByTag(read func([]byte) (int, error)) map[uint16]fs.FileMode {
	const (
		versionSize = 4
		entrySize   = 8
	)
	size, err := read(nil)
	if err != nil {
		return nil
	}
	acl := make([]byte, size)
	if size, err = read(acl); err != nil || size%entrySize != versionSize {
		return nil
	}

	denied := map[uint16]fs.FileMode{}
	for entry := range slices.Chunk(acl[versionSize:size], entrySize) {
		denied[binary.LittleEndian.Uint16(entry)] = 0o007 &^ fs.FileMode(entry[2])
	}
	return denied
}

// WithheldFromGroup returns the bits of the group that a file's ACL does not give to its group.
func WithheldFromGroup(f *os.File) fs.FileMode {
	denied := deniedByTag(func(b []byte) (int, error) { return unix.Fgetxattr(int(f.Fd()), "system.posix_acl_access", b) })
	return denied[aclGroup] << 3
}

// WithheldByDefault returns the bits of the group and of others that a folder's default ACL keeps from
// a new file.
func WithheldByDefault(folder string) fs.FileMode {
	denied := deniedByTag(func(b []byte) (int, error) { return unix.Getxattr(folder, "system.posix_acl_default", b) })
	group, hasMask := denied[aclMask]
	if !hasMask {
		group = denied[aclGroup]
	}
	return group<<3 | denied[aclOthers]
}
