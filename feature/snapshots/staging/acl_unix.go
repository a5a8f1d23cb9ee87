//go:build !windows

package staging

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"io/fs"
	"slices"

	"golang.org/x/sys/unix"

	"warren/feature/snapshots/restic"
)

// The extended attributes in which Linux keeps rights. Other systems find none of these names.
const (
	accessACL           = "system.posix_acl_access"
	defaultACL          = "system.posix_acl_default"
	capabilityAttribute = "security.capability"
)

// readAttribute returns nil for an attribute that the file lacks.
func readAttribute(path, name string) []byte {
	size, err := unix.Getxattr(path, name, nil)
	if err != nil || size == 0 {
		return nil
	}
	value := make([]byte, size)
	if size, err = unix.Getxattr(path, name, value); err != nil {
		return nil
	}
	return value[:size]
}

// writeAttribute removes the attribute if value is empty.
func writeAttribute(path, name string, value []byte) error {
	switch {
	case bytes.Equal(value, readAttribute(path, name)):
		return nil
	case len(value) == 0:
		return unix.Removexattr(path, name)
	}
	return unix.Setxattr(path, name, value, 0)
}

// aclEntry is posix_acl_xattr_entry of linux/posix_acl_xattr.h. An ACL is a version and such entries.
type aclEntry struct {
	Tag, Rights uint16
	ID          uint32
}

const (
	aclVersionSize = 4
	aclNamedUser   = 0x02
	aclNamedGroup  = 0x08
)

// readACL returns no entries for a file without that ACL.
func readACL(file, attribute string) (version []byte, entries []aclEntry) {
	acl := readAttribute(file, attribute)
	if len(acl) < aclVersionSize {
		return nil, nil
	}
	entries = make([]aclEntry, (len(acl)-aclVersionSize)/binary.Size(aclEntry{}))
	_, _ = binary.Decode(acl[aclVersionSize:], binary.LittleEndian, entries) // the length fits
	return acl[:aclVersionSize], entries
}

// aclsOf returns the attributes that can hold a file's ACLs.
func aclsOf(info fs.FileInfo) []string {
	switch info.Mode().Type() {
	case fs.ModeSymlink:
		return nil
	case fs.ModeDir:
		return []string{accessACL, defaultACL}
	default:
		return []string{accessACL}
	}
}

func addNamedInACLs(numbers restic.Numbers, file string, info fs.FileInfo) {
	for _, attribute := range aclsOf(info) {
		_, entries := readACL(file, attribute)
		for _, entry := range entries {
			switch entry.Tag {
			case aclNamedUser:
				numbers.Users[entry.ID] = true
			case aclNamedGroup:
				numbers.Groups[entry.ID] = true
			}
		}
	}
}

// renumberACL leaves out the entries whose accounts are lost.
func renumberACL(ctx context.Context, file, attribute string, users, groups renumbering) error {
	version, entries := readACL(file, attribute)
	if len(entries) == 0 {
		return nil
	}

	var kept []aclEntry
	for _, entry := range entries {
		account := newNumber{number: entry.ID}
		switch entry.Tag {
		case aclNamedUser:
			account = users.of(ctx, entry.ID)
		case aclNamedGroup:
			account = groups.of(ctx, entry.ID)
		}
		if !account.lost {
			entry.ID = account.number
			kept = append(kept, entry)
		}
	}
	slices.SortFunc(kept, func(a, b aclEntry) int { return cmp.Or(cmp.Compare(a.Tag, b.Tag), cmp.Compare(a.ID, b.ID)) })

	acl, err := binary.Append(version, binary.LittleEndian, kept)
	if err != nil {
		return err
	}
	return writeAttribute(file, attribute, acl)
}
