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

// These are the extended attributes in which Linux keeps a file's ACLs and capabilities. On other
// systems, files have no attributes of these names.
const (
	accessACL           = "system.posix_acl_access"
	defaultACL          = "system.posix_acl_default"
	capabilityAttribute = "security.capability"
)

// readAttribute returns the value of an extended attribute, or nil if the file lacks it or it
// cannot be read.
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

// writeAttribute sets an extended attribute, or removes it if value is empty.
func writeAttribute(path, name string, value []byte) error {
	switch {
	case bytes.Equal(value, readAttribute(path, name)):
		return nil
	case len(value) == 0:
		return unix.Removexattr(path, name)
	}
	return unix.Setxattr(path, name, value, 0)
}

// aclEntry is posix_acl_xattr_entry of linux/posix_acl_xattr.h. An ACL's attribute consists of a
// version number followed by these entries.
type aclEntry struct {
	Tag, Rights uint16
	ID          uint32
}

const (
	// aclVersionSize is the size of an ACL's version number, in bytes.
	aclVersionSize = 4
	// aclNamedUser and aclNamedGroup are the tags of entries whose ID is a user's or a group's.
	aclNamedUser  = 0x02
	aclNamedGroup = 0x08
)

// readACL decodes the ACL in one of a file's attributes. It returns no entries if the file lacks
// that ACL.
func readACL(file, attribute string) (version []byte, entries []aclEntry) {
	acl := readAttribute(file, attribute)
	if len(acl) < aclVersionSize {
		return nil, nil
	}

	entries = make([]aclEntry, (len(acl)-aclVersionSize)/binary.Size(aclEntry{}))
	// Decode cannot fail, since entries is sized to fit.
	_, _ = binary.Decode(acl[aclVersionSize:], binary.LittleEndian, entries)
	return acl[:aclVersionSize], entries
}

// aclAttributes returns the names of the attributes that can hold the ACLs of this type of file.
func aclAttributes(info fs.FileInfo) []string {
	switch info.Mode().Type() {
	case fs.ModeSymlink:
		return nil
	case fs.ModeDir:
		return []string{accessACL, defaultACL}
	default:
		return []string{accessACL}
	}
}

// addACLAccounts adds to ids the users and groups that appear in a file's ACLs.
func addACLAccounts(ids restic.OwnerIDs, file string, info fs.FileInfo) {
	for _, attribute := range aclAttributes(info) {
		_, entries := readACL(file, attribute)
		for _, entry := range entries {
			switch entry.Tag {
			case aclNamedUser:
				ids.Users[entry.ID] = true
			case aclNamedGroup:
				ids.Groups[entry.ID] = true
			}
		}
	}
}

// remapACL changes the IDs in one of a file's ACLs from the backup's to this machine's. It drops
// the entries of accounts that have no usable ID here.
func remapACL(ctx context.Context, file, attribute string, users, groups idMapper) error {
	version, entries := readACL(file, attribute)
	if len(entries) == 0 {
		return nil
	}

	var kept []aclEntry
	for _, entry := range entries {
		mapped := mappedID{id: entry.ID}
		switch entry.Tag {
		case aclNamedUser:
			mapped = users.mapID(ctx, entry.ID)
		case aclNamedGroup:
			mapped = groups.mapID(ctx, entry.ID)
		}
		if !mapped.unmappable {
			entry.ID = mapped.id
			kept = append(kept, entry)
		}
	}
	// Linux expects the entries in order of tag. Within a tag, they are sorted by their new IDs.
	slices.SortFunc(kept, func(a, b aclEntry) int { return cmp.Or(cmp.Compare(a.Tag, b.Tag), cmp.Compare(a.ID, b.ID)) })

	acl, err := binary.Append(version, binary.LittleEndian, kept)
	if err != nil {
		return err
	}
	return writeAttribute(file, attribute, acl)
}
