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

// renumbering turns a backup's numbers of users, or of groups, into this machine's.
type renumbering struct {
	accountKind
	saved  map[uint32]string
	report *Report
	// decided has the result for each number that was met.
	decided map[uint32]newNumber
}

// newNumber is what becomes of a number. It is lost, and 0, if no number can stand for its account.
type newNumber struct {
	number uint32
	lost   bool
}

func (r renumbering) of(ctx context.Context, saved uint32) newNumber {
	result, known := r.decided[saved]
	if !known && saved != 0 {
		result = r.decide(ctx, saved)
		r.decided[saved] = result
	}
	return result
}

func newRenumbering(kind accountKind, saved map[uint32]string, report *Report) renumbering {
	return renumbering{accountKind: kind, saved: saved, report: report, decided: map[uint32]newNumber{}}
}

func (r renumbering) decide(ctx context.Context, saved uint32) newNumber {
	name := r.saved[saved]
	if name == "" {
		return r.decideNameless(ctx, saved)
	}

	account := fmt.Sprintf("%s %s (%d)", r.noun, name, saved)
	if number, found := r.numberOf(ctx, name); found {
		if number != saved {
			r.report.Warn("owners go by name, since their numbers differ here", fmt.Sprint(account, " is ", number))
		}
		return newNumber{number: number}
	}
	if holder, err := r.nameOf(ctx, saved); holder == "" && err == nil {
		r.report.Warn("these accounts are unknown here, and their files keep the numbers (create them with those)", account)
		return newNumber{number: saved}
	}
	r.report.Warn("these accounts are unknown here and others have their numbers, so root gets their files, and ACLs "+
		"lose their entries (create them and restore with --overwrite, or use --numeric-owners)", account)
	return newNumber{lost: true}
}

// decideNameless is for a number such as a container's. A backup that has not asked its directory has no
// names for the accounts there, whose numbers are usually the same on every machine.
func (r renumbering) decideNameless(ctx context.Context, saved uint32) newNumber {
	_, hadNoAccount := r.saved[saved]
	holder, err := r.nameOf(ctx, saved)
	account := fmt.Sprint(r.noun, " ", saved)
	switch {
	case holder == "" && err == nil:
	case hadNoAccount, r.localName(fmt.Sprint(saved)) != "":
		r.report.Warn("these numbers have no names in the backup and are in use here, so root gets their files, and ACLs "+
			"lose their entries (--numeric-owners keeps them)", account)
		return newNumber{lost: true}
	default:
		r.report.Warn("the backup has no names for the accounts of a directory, so check that these numbers still mean the same people",
			account+" is "+cmp.Or(holder, "unknown"))
	}
	return newNumber{number: saved}
}

// CompareOwners reports what MatchOwners would do with the files of some owners.
func CompareOwners(ctx context.Context, owners restic.Numbers, saved restic.Accounts, report *Report) {
	if os.Geteuid() != 0 {
		return // any other user restores all files as their own
	}
	compare := func(accounts renumbering, numbers map[uint32]bool) {
		for _, number := range slices.Sorted(maps.Keys(numbers)) {
			accounts.of(ctx, number)
		}
	}
	compare(newRenumbering(userKind(), saved.Users, report), owners.Users)
	compare(newRenumbering(groupKind(), saved.Groups, report), owners.Groups)
}

// MatchOwners gives a tree's entries, and the entries of their ACLs, to the accounts that have the saved
// names on this machine. What it cannot change, it removes and reports. After an error the tree must not
// be placed.
//
// restic's own --ownership-by-name leaves ACLs alone, and gives root the files of every unknown name,
// with their setuid bits.
func (s *Stage) MatchOwners(ctx context.Context, tree Tree) error {
	users := newRenumbering(userKind(), tree.Accounts.Users, s.report)
	groups := newRenumbering(groupKind(), tree.Accounts.Groups, s.report)
	for i, link := range tree.Links {
		if link.IsUsers() {
			tree.Links[i].UID = linkOwner(users.of(ctx, link.UID))
		}
	}

	resultByInode := map[uint64]error{} // a file with several names changes once
	return filepath.Walk(tree.Dir, func(file string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrPermission) {
			return nil // only a node without root meets a closed folder, and it gives no file away
		} else if err != nil || file == tree.Dir {
			return err
		}

		name := filepath.ToSlash(file[len(tree.Dir):])
		inode, hardLinked := inodeOf(info)
		result, done := resultByInode[inode]
		if !done {
			hasOwner := os.Geteuid() == 0 && !tree.Unowned[restic.ReportedPath(name)]
			result = renumber(ctx, file, info, hasOwner, users, groups)
		}
		if hardLinked {
			resultByInode[inode] = result
		}
		if result == nil {
			return ctx.Err()
		}

		s.report.Fail(name, "it cannot be given to its owner: "+withoutPath(result).Error())
		if info.IsDir() {
			return cmp.Or(os.RemoveAll(file), fs.SkipDir)
		}
		return removeEntry(file)
	})
}

// linkOwner never makes root the owner of a user's link, which would then be followed anywhere.
func linkOwner(owner newNumber) uint32 {
	if owner.lost {
		return unusedID
	}
	return owner.number
}

// renumber changes one entry. hasOwner is false if restic could not give it its saved owner.
func renumber(ctx context.Context, file string, info fs.FileInfo, hasOwner bool, users, groups renumbering) error {
	isLink := info.Mode().Type() == fs.ModeSymlink
	for _, attribute := range aclsOf(info) {
		if err := renumberACL(ctx, file, attribute, users, groups); err != nil {
			return err
		}
	}
	if !hasOwner {
		return nil
	}

	owner := users.of(ctx, ownerOf(info))
	group := groups.of(ctx, groupOf(info))
	switch {
	case owner.number == ownerOf(info) && group.number == groupOf(info):
		return nil
	case isLink:
		return os.Lchown(file, int(linkOwner(owner)), int(group.number))
	}

	// A change of the owner clears capabilities, and the setuid and setgid bits.
	capabilities := readAttribute(file, capabilityAttribute)
	if err := os.Lchown(file, int(owner.number), int(group.number)); err != nil {
		return err
	}
	mode := info.Mode()
	if owner.lost || group.lost {
		mode &^= setID // a user's program would otherwise run as root
	}
	if err := os.Chmod(file, mode); err != nil || capabilities == nil {
		return err
	}
	return writeAttribute(file, capabilityAttribute, capabilities)
}

func groupOf(info fs.FileInfo) uint32 { return info.Sys().(*syscall.Stat_t).Gid }
