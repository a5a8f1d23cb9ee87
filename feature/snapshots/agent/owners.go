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

// goesByName is false on Windows, whose accounts have IDs that are never used again.
func (r *restore) goesByName() bool { return runtime.GOOS != "windows" && !r.permit.GetNumericOwners() }

func (r *restore) isInPlace() bool { return filepath.Clean(r.permit.GetDir()) == "/" }

// accountsOf returns the names behind the numbers that a backup of the sources has.
func (s *saver) accountsOf(ctx context.Context, sources []source) restic.Accounts {
	accounts, err := staging.AccountsOf(ctx, func(yield func(string) bool) {
		for _, from := range sources {
			for _, files := range []iter.Seq[string]{slices.Values(from.route.Steps), s.filesOf(from)} {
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
	numbers := restic.Numbers{Users: owners.GetUsers(), Groups: owners.GetGroups()}
	staging.CompareOwners(ctx, numbers, restic.Accounts{Users: owners.GetUserNames(), Groups: owners.GetGroupNames()}, &report)
	return report.Warnings()
}

// savedAccounts returns the names behind the numbers in a snapshot.
func (r *restore) savedAccounts(ctx context.Context, repo restic.Repository, snapshot restic.Snapshot) (restic.Accounts, error) {
	saved, complete, err := repo.Accounts(ctx, snapshot)
	if err != nil || complete || r.permit.GetNode() != r.permit.GetTarget() {
		return saved, err
	}

	// An account that is only in ACLs has no name in such a snapshot, but its own machine still knows it.
	local := staging.LocalAccounts()
	if len(local.Users) > 0 {
		maps.Copy(local.Users, saved.Users)
		maps.Copy(local.Groups, saved.Groups)
		saved = local
	}
	return saved, nil
}

// matchOwners gives the fetched files to the accounts that have the saved names. If the restore brings
// the machine's lists of accounts back, those are placed first, since their numbers count afterwards.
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

// errOwners explains a failure of matchOwners, which may have placed the lists of accounts by then.
func (r *restore) errOwners(err error) error {
	const hint = "again, or --numeric-owners"
	if r.report.Files == 0 {
		return fault.New(fault.Internal, "the files were not restored, since they cannot get their owners: %w", err).Try(hint)
	}
	outcome := append([]string{"only the lists of accounts in /etc were restored"}, r.report.Warnings()...)
	return fault.New(fault.Internal, "%s; the other files cannot get their owners: %w", strings.Join(outcome, "; "), err).Try(hint)
}

// warnOfReassignedNumbers names the numbers that restored lists of accounts have taken from their accounts.
func (r *restore) warnOfReassignedNumbers(before restic.Accounts) {
	after := staging.LocalAccounts()
	r.report.WarnOfAll(
		"the restored lists of accounts have reassigned these numbers, so files that were not restored have changed owners "+
			"(look for them with find -uid or -gid, and use chown)",
		slices.Concat(reassigned("user", before.Users, after.Users), reassigned("group", before.Groups, after.Groups)),
	)
}

func reassigned(noun string, before, after map[uint32]string) (changes []string) {
	for _, number := range slices.Sorted(maps.Keys(before)) {
		if before[number] != after[number] {
			changes = append(changes, fmt.Sprintf("%s %d from %s to %s", noun, number, before[number], cmp.Or(after[number], "no account")))
		}
	}
	return changes
}

func placeAccountFiles(ctx context.Context, from stagedTree) error {
	const folder = "/etc"
	info, err := os.Lstat(from.File(folder))
	if err != nil || !info.IsDir() {
		return nil // the tree has no such files
	}

	files := staging.Tree{Dir: from.Dir + "-accounts", Top: "/", Wanted: []string{path.Join(folder, "passwd"), path.Join(folder, "group")}}
	if err := os.MkdirAll(files.File(folder), 0o700); err != nil {
		return err
	}
	if err := os.Chmod(files.File(folder), info.Mode()); err != nil {
		return err
	}
	for _, file := range files.Wanted {
		_ = os.Rename(from.File(file), files.File(file)) // it may not be there
	}
	from.stage.Place(ctx, files, true)
	return nil
}
