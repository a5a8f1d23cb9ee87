//go:build !windows

package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"warren/feature/snapshots/restic"
)

// idMapper maps a backup's user IDs, or its group IDs, to the IDs that the same accounts have on
// this machine.
type idMapper struct {
	accountKind
	// savedNames maps an ID in the backup to its account's name. See restic.Accounts.
	savedNames map[uint32]string
	report     *Report
	// cache holds the result for each ID that has been mapped.
	cache map[uint32]mappedID
}

// mappedID is the ID on this machine for an ID in a backup.
type mappedID struct {
	id uint32
	// unmappable is true if the account is unknown here and its saved ID cannot safely be kept. id
	// is then 0, which is root.
	unmappable bool
}

// mapID returns this machine's ID for savedID. Root's ID, 0, never changes.
func (m idMapper) mapID(ctx context.Context, savedID uint32) mappedID {
	result, known := m.cache[savedID]
	if !known && savedID != 0 {
		result = m.chooseID(ctx, savedID)
		m.cache[savedID] = result
	}
	return result
}

func newIDMapper(kind accountKind, savedNames map[uint32]string, report *Report) idMapper {
	return idMapper{accountKind: kind, savedNames: savedNames, report: report, cache: map[uint32]mappedID{}}
}

// chooseID returns the ID of the account that has the saved name on this machine. If there is no
// such account, it keeps savedID, provided that no other account has it. It warns of every
// mismatch.
func (m idMapper) chooseID(ctx context.Context, savedID uint32) mappedID {
	name := m.savedNames[savedID]
	if name == "" {
		return m.chooseIDWithoutName(ctx, savedID)
	}

	account := fmt.Sprintf("%s %s (%d)", m.noun, name, savedID)
	if id, found := m.idOf(ctx, name); found {
		if id != savedID {
			m.report.Warn("owners go by name, since their numbers differ here", fmt.Sprint(account, " is ", id))
		}
		return mappedID{id: id}
	}

	if currentName, err := m.nameOf(ctx, savedID); currentName == "" && err == nil {
		m.report.Warn("these accounts are unknown here, and their files keep the numbers (create them with those)", account)
		return mappedID{id: savedID}
	}
	m.report.Warn("these accounts are unknown here and others have their numbers, so root gets their files, and ACLs "+
		"lose their entries (create them and restore with --overwrite, or use --numeric-owners)", account)
	return mappedID{unmappable: true}
}

// chooseIDWithoutName handles an ID that has no name in the backup, such as a container's. It keeps
// the ID if no account has it here. It also keeps an ID that may belong to a directory service
// which the backup did not query, since such IDs are usually the same on every machine.
func (m idMapper) chooseIDWithoutName(ctx context.Context, savedID uint32) mappedID {
	// The backup has an entry with an empty name for an ID that it looked up and found no account
	// for. It has no entry for an ID that it did not look up.
	_, hadNoAccount := m.savedNames[savedID]
	currentName, err := m.nameOf(ctx, savedID)
	account := fmt.Sprint(m.noun, " ", savedID)

	switch {
	// The ID is free on this machine, so it is kept.
	case currentName == "" && err == nil:
	// The ID belonged to nobody in the backup, or belongs to a local account here. Keeping it could
	// give the files to a stranger.
	case hadNoAccount, m.localName(fmt.Sprint(savedID)) != "":
		m.report.Warn("these numbers have no names in the backup and are in use here, so root gets their files, and ACLs "+
			"lose their entries (--numeric-owners keeps them)", account)
		return mappedID{unmappable: true}
	// The ID probably belongs to a directory service, so it is kept with a warning.
	default:
		m.report.Warn("the backup has no names for the accounts of a directory, so check that these numbers still mean the same people",
			account+" is "+cmp.Or(currentName, "unknown"))
	}
	return mappedID{id: savedID}
}

// CompareOwners adds to report the warnings that MatchOwners would give for files with the given
// owners.
func CompareOwners(ctx context.Context, owners restic.OwnerIDs, savedAccounts restic.Accounts, report *Report) {
	if os.Geteuid() != 0 {
		return // a node without root restores all files as its own
	}

	mapAll := func(mapper idMapper, ids map[uint32]bool) {
		for _, id := range slices.Sorted(maps.Keys(ids)) {
			mapper.mapID(ctx, id)
		}
	}
	mapAll(newIDMapper(userKind(), savedAccounts.Users, report), owners.Users)
	mapAll(newIDMapper(groupKind(), savedAccounts.Groups, report), owners.Groups)
}

// MatchOwners changes the owners and ACL entries of a tree's files to the accounts that have the
// saved names on this machine. It removes any file that it cannot change, and reports it as failed.
// After an error, the tree must not be placed.
//
// restic's own --ownership-by-name is not used, because it leaves ACLs unchanged, and gives root
// the files of every unknown name, with their setuid bits.
func (s *Stage) MatchOwners(ctx context.Context, tree Tree) error {
	users := newIDMapper(userKind(), tree.Accounts.Users, s.report)
	groups := newIDMapper(groupKind(), tree.Accounts.Groups, s.report)
	// The owners of the links limit where the tree may be placed, so they need this machine's IDs
	// too.
	for i, link := range tree.Links {
		if link.IsUserOwned() {
			tree.Links[i].UID = linkOwner(users.mapID(ctx, link.UID))
		}
	}

	errByInode := map[uint64]error{} // a file with several hard links must be remapped only once
	return filepath.Walk(tree.Dir, func(file string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrPermission) {
			return nil // only a node without root is denied access, and such a node changes no owners
		} else if err != nil || file == tree.Dir {
			return err
		}

		name := filepath.ToSlash(file[len(tree.Dir):])
		inode, hardLinked := inodeOf(info)
		remapErr, done := errByInode[inode]
		if !done {
			hasSavedOwner := os.Geteuid() == 0 && !tree.ChownFailed[restic.ReportedPath(name)]
			remapErr = remapFile(ctx, file, info, hasSavedOwner, users, groups)
		}
		if hardLinked {
			errByInode[inode] = remapErr
		}
		if remapErr == nil {
			return ctx.Err()
		}

		s.report.Fail(name, "it cannot be given to its owner: "+withoutPath(remapErr).Error())
		if info.IsDir() {
			return cmp.Or(os.RemoveAll(file), fs.SkipDir)
		}
		return removeEntry(file)
	})
}

// linkOwner returns the UID to give to a user's link. If the owner is unmappable, that is unusedID
// and not root, because root's links are followed anywhere.
func linkOwner(owner mappedID) uint32 {
	if owner.unmappable {
		return unusedID
	}
	return owner.id
}

// remapFile maps the IDs in one file's ACLs, owner and group. hasSavedOwner is false if restic
// could not give the file its saved owner, and then only the ACLs change.
func remapFile(ctx context.Context, file string, info fs.FileInfo, hasSavedOwner bool, users, groups idMapper) error {
	isLink := info.Mode().Type() == fs.ModeSymlink
	for _, attribute := range aclAttributes(info) {
		if err := remapACL(ctx, file, attribute, users, groups); err != nil {
			return err
		}
	}
	if !hasSavedOwner {
		return nil
	}

	owner := users.mapID(ctx, ownerOf(info))
	group := groups.mapID(ctx, groupOf(info))
	switch {
	case owner.id == ownerOf(info) && group.id == groupOf(info):
		return nil
	case isLink:
		return os.Lchown(file, int(linkOwner(owner)), int(group.id))
	}

	// Changing the owner clears capabilities and the setuid and setgid bits, so they are set again
	// afterwards.
	capabilities := readAttribute(file, capabilityAttribute)
	if err := os.Lchown(file, int(owner.id), int(group.id)); err != nil {
		return err
	}

	mode := info.Mode()
	if owner.unmappable || group.unmappable {
		mode &^= setIDBits // a user's program would otherwise run as root
	}
	if err := os.Chmod(file, mode); err != nil || capabilities == nil {
		return err
	}
	return writeAttribute(file, capabilityAttribute, capabilities)
}

func groupOf(info fs.FileInfo) uint32 { return info.Sys().(*syscall.Stat_t).Gid }
