package manage

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/node/fault"
)

// Browse implements SnapshotService. It lists one folder of a backup, and the other backups to
// choose from. Those include the backups of other plans that save the same paths, and the backups
// that the machine has inherited.
func (s Service) Browse(ctx context.Context, req *snapshotv1.Wanted) (*snapshotv1.Folder, error) {
	_, key, err := s.Host.Caller.Person(ctx)
	if err != nil {
		return nil, err
	}
	l, err := s.newLookup(ctx, key, req)
	if err != nil {
		return nil, err
	}

	var folder *snapshotv1.Folder
	chosen, err := l.tryCandidates(func(row *snapshotv1.Row) (err error) {
		folder, err = l.browseRow(ctx, row, &snapshotv1.Permit{At: l.at, Paths: l.paths})
		return err
	})
	if err != nil {
		return nil, err
	}

	folder.Plan = chosen.GetPlan()
	folder.Store = chosen.GetStore()
	folder.Warning = l.explainChoice(chosen)

	// Add the backups of the machine's related rows.
	for _, other := range filterRows(l.rows, isUsable) {
		sameOwner := ownerOf(other) == ownerOf(chosen.Row) && other.GetCustomer() == chosen.GetCustomer()
		sameFiles := savesSamePaths(other, chosen.Row) || savesAllOf(other, l.paths)
		isUnrelated := !sameOwner || !sameFiles
		if other == chosen.Row || isUnrelated || other.GetLastBackup() == 0 {
			continue
		}

		backups, err := l.listBackups(ctx, other)
		if err != nil {
			note := fmt.Sprintf("the backups of plan %s in store %s are not listed: %s", other.GetPlan(), other.GetStore(), fault.Of(err).Message)
			folder.Warning = joinNotes(folder.GetWarning(), note)
		}
		folder.Backups = append(folder.Backups, backups...)
		slices.SortStableFunc(folder.GetBackups(), func(a, b *snapshotv1.Backup) int { return cmp.Compare(b.GetTime(), a.GetTime()) })
	}
	return folder, nil
}

// listBackups returns all backups of a row. If the row's store has already failed to answer during
// this lookup, it returns that error instead of waiting again.
func (l *lookup) listBackups(ctx context.Context, row *snapshotv1.Row) ([]*snapshotv1.Backup, error) {
	for _, c := range l.candidates {
		if c.Row == row && c.err != nil && fault.KindOf(c.err) == fault.Unavailable {
			return nil, c.err
		}
	}
	root, err := l.browseRow(ctx, row, &snapshotv1.Permit{})
	return root.GetBackups(), err
}

// browseRow completes and signs draft, and asks the row's store for the folder that draft names.
func (l *lookup) browseRow(ctx context.Context, row *snapshotv1.Row, draft *snapshotv1.Permit) (*snapshotv1.Folder, error) {
	draft.Work = snapshotv1.Work_WORK_BROWSE
	store, permit, err := l.prepareCall(ctx, row, draft)
	if err != nil {
		return nil, err
	}

	folder, err := store.Browse(ctx, permit)
	for _, backup := range folder.GetBackups() {
		backup.Plan = row.GetPlan()
		backup.Store = row.GetStore()
	}
	return folder, err
}
