package agent

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/staging"
	"warren/node/fault"
)

// matchesOwnersByName reports whether restored files go to the accounts with the saved names,
// instead of keeping the saved IDs. That is never needed on Windows, which does not reuse account
// IDs.
func (r *restore) matchesOwnersByName() bool {
	return runtime.GOOS != "windows" && !r.permit.GetNumericOwners()
}

// isInPlace reports whether the restore puts the files back at their original paths.
func (r *restore) isInPlace() bool { return filepath.Clean(r.permit.GetDir()) == "/" }

// accountsOf returns the names of the user and group IDs that occur in the sources, or in the
// folders and links on the way to them. A failed lookup makes the backup partial.
func (s *saver) accountsOf(ctx context.Context, sources []source) restic.Accounts {
	accounts, err := staging.AccountsOf(ctx, func(yield func(string) bool) {
		for _, src := range sources {
			for _, files := range []iter.Seq[string]{slices.Values(src.route.Steps), s.filesOf(src)} {
				for file := range files {
					if !yield(file) {
						return
					}
				}
			}
		}
	})
	if err != nil {
		s.addOmission(fmt.Errorf("the names of some owners are missing, because getent has failed (check the machine's directory service): %w", err))
	}
	return accounts
}

// previewOwners returns the warnings that a restore would give about the owners of its files.
func previewOwners(ctx context.Context, owners *snapshotv1.Owners) []string {
	var report staging.Report
	ids := restic.OwnerIDs{Users: owners.GetUsers(), Groups: owners.GetGroups()}
	staging.CompareOwners(ctx, ids, restic.Accounts{Users: owners.GetUserNames(), Groups: owners.GetGroupNames()}, &report)
	return report.Warnings()
}

// savedAccounts returns the names of the user and group IDs in a snapshot.
func (r *restore) savedAccounts(ctx context.Context, repo restic.Repository, snapshot restic.Snapshot) (restic.Accounts, error) {
	saved, complete, err := repo.Accounts(ctx, snapshot)
	// The saved names are used as they are if they are complete, or if the backup's machine (Node)
	// is not the one being restored (Target).
	if err != nil || complete || r.permit.GetNode() != r.permit.GetTarget() {
		return saved, err
	}

	// This snapshot has names only for the owners of files, and not for accounts that appear only
	// in ACLs. The restore is onto the machine that made the snapshot, so the local accounts can
	// fill the gaps.
	local := staging.LocalAccounts()
	if len(local.Users) > 0 {
		maps.Copy(local.Users, saved.Users)
		maps.Copy(local.Groups, saved.Groups)
		saved = local
	}
	return saved, nil
}

// matchOwners gives the fetched files to the accounts that have the saved names. If the restore
// overwrites /etc/passwd and /etc/group, it places those files first, so that the names are looked
// up in the restored files.
func (r *restore) matchOwners(ctx context.Context, overwrite bool) error {
	for _, tree := range r.trees {
		if overwrite && r.isInPlace() {
			if err := placeAccountFiles(ctx, tree); err != nil {
				return err
			}
		}
	}

	for _, tree := range r.trees {
		if err := tree.stage.MatchOwners(ctx, tree.Tree); err != nil {
			return err
		}
	}
	return nil
}

// ownersError explains a failure of matchOwners, which may already have placed /etc/passwd and
// /etc/group.
func (r *restore) ownersError(err error) error {
	const hint = "again, or --numeric-owners"
	if r.report.Files == 0 {
		return fault.New(fault.Internal, "the files were not restored, since they cannot get their owners: %w", err).Try(hint)
	}
	outcome := append([]string{"only the lists of accounts in /etc were restored"}, r.report.Warnings()...)
	return fault.New(fault.Internal, "%s; the other files cannot get their owners: %w", strings.Join(outcome, "; "), err).Try(hint)
}

// warnOfReassignedIDs warns of each ID that has lost or changed its account because /etc/passwd or
// /etc/group was restored. before holds the accounts from before the restore.
func (r *restore) warnOfReassignedIDs(before restic.Accounts) {
	after := staging.LocalAccounts()
	r.report.WarnWithAll(
		"the restored lists of accounts have reassigned these numbers, so files that were not restored have changed owners "+
			"(look for them with find -uid or -gid, and use chown)",
		slices.Concat(describeReassignedIDs("user", before.Users, after.Users), describeReassignedIDs("group", before.Groups, after.Groups)),
	)
}

// describeReassignedIDs returns a phrase for each ID whose name differs between before and after.
// noun is "user" or "group".
func describeReassignedIDs(noun string, before, after map[uint32]string) (changes []string) {
	for _, id := range slices.Sorted(maps.Keys(before)) {
		if before[id] != after[id] {
			changes = append(changes, fmt.Sprintf("%s %d from %s to %s", noun, id, before[id], cmp.Or(after[id], "no account")))
		}
	}
	return changes
}

// placeAccountFiles places /etc/passwd and /etc/group ahead of the tree's other files. It moves the
// two files into a tree of their own, and places that with overwriting.
func placeAccountFiles(ctx context.Context, tree stagedTree) error {
	const folder = "/etc"
	info, err := os.Lstat(tree.StagedPath(folder))
	if err != nil || !info.IsDir() {
		return nil // the tree has no /etc
	}

	accountTree := staging.Tree{Dir: tree.Dir + "-accounts", Root: "/", Wanted: []string{path.Join(folder, "passwd"), path.Join(folder, "group")}}
	if err := os.MkdirAll(accountTree.StagedPath(folder), 0o700); err != nil {
		return err
	}
	if err := os.Chmod(accountTree.StagedPath(folder), info.Mode()); err != nil {
		return err
	}

	for _, file := range accountTree.Wanted {
		_ = os.Rename(tree.StagedPath(file), accountTree.StagedPath(file)) // the tree may lack the file
	}
	tree.stage.Place(ctx, accountTree, true)
	return nil
}
