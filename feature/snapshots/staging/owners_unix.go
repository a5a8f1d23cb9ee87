//go:build !windows

package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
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

func (r renumbering) decide(ctx context.Context, saved uint32) newNumber {
	const lostWarning = "these accounts are unknown here and others have their numbers, so root has their files, and ACLs " +
		"have lost their entries (create them and restore with --overwrite, or use --numeric-owners)"
	name := r.saved[saved]
	if name == "" {
		// It may be a container's number, or that of a directory, which is the same on every machine.
		if r.localName(fmt.Sprint(saved)) == "" {
			return newNumber{number: saved}
		}
		r.report.Warn(lostWarning, fmt.Sprint(r.noun, " ", saved))
		return newNumber{lost: true}
	}

	account := fmt.Sprintf("%s %s (%d)", r.noun, name, saved)
	number, found := r.numberOf(ctx, name)
	switch {
	case found && number != saved:
		r.report.Warn("owners went by name, since their numbers differ here", fmt.Sprint(account, " is ", number))
	case !found && r.isFree(ctx, saved):
		r.report.Warn("these accounts are unknown here, and their files keep the numbers (create them with those)", account)
		number = saved
	case !found:
		r.report.Warn(lostWarning, account)
		return newNumber{lost: true}
	}
	return newNumber{number: number}
}

// MatchOwners gives a tree's entries, and the entries of their ACLs, to the accounts that have the saved
// names on this machine. What it cannot change, it removes and reports. After an error the tree must not
// be placed.
//
// restic's own --ownership-by-name leaves ACLs alone, and gives root the files of every unknown name,
// with their setuid bits.
func (s *Stage) MatchOwners(ctx context.Context, tree Tree) error {
	users := renumbering{accountKind: userKind(), saved: tree.Accounts.Users, report: s.report, decided: map[uint32]newNumber{}}
	groups := renumbering{accountKind: groupKind(), saved: tree.Accounts.Groups, report: s.report, decided: map[uint32]newNumber{}}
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
	if !isLink {
		if err := renumberACLs(ctx, file, info.IsDir(), users, groups); err != nil {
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
