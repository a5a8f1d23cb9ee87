package store

import (
	"context"
	"maps"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/feature/snapshots/restic"
)

// ListOwners implements StoreService. It returns the owners of the files that a restore would fetch.
func (s *Stores) ListOwners(ctx context.Context, statement *warrenv1.Statement) (*snapshotv1.Owners, error) {
	req, err := s.authorise(ctx, statement, snapshotv1.Work_WORK_RESTORE, policy.Files)
	if err != nil {
		return nil, err
	}
	// The argument false is mayCreate: a missing repository is an error, and is not created.
	password, err := req.repo.openPassword(ctx, false)
	if err != nil {
		return nil, err
	}

	owners := &snapshotv1.Owners{Users: map[uint32]bool{}, Groups: map[uint32]bool{}}
	return owners, req.repo.withRestic(ctx, password, s.resticSlots, func(r restic.Repository) error {
		// A run is one backup by one plan. It has a restic snapshot of the plan's paths, if any,
		// and one of each dump. A dump is saved from a stream, not from files with owners. Only the
		// first snapshot can have files, so there are no owners to list if that one is a dump.
		snapshot, err := r.Describe(ctx, req.run.GetSnapshots()[0].GetId())
		if err != nil || snapshot.IsDump() {
			return err
		}
		err = r.ListOwners(ctx, snapshot.ID, req.GetPaths(), func(path string, uid, gid uint32) {
			owners.Users[uid] = true
			owners.Groups[gid] = true
			// HasPasswd records that /etc/passwd is among the files. The caller uses it to warn
			// that overwriting that file can change the owners of files that are not restored.
			owners.HasPasswd = owners.GetHasPasswd() || path == "/etc/passwd"
		})
		if err != nil {
			return err
		}

		// Add the names that the snapshot has saved for those owners.
		accounts, _, err := r.Accounts(ctx, snapshot)
		maps.DeleteFunc(accounts.Users, func(number uint32, _ string) bool { return !owners.GetUsers()[number] })
		maps.DeleteFunc(accounts.Groups, func(number uint32, _ string) bool { return !owners.GetGroups()[number] })
		owners.UserNames = accounts.Users
		owners.GroupNames = accounts.Groups
		return err
	})
}
