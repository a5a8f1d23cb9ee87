package manage

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/node/fault"
)

// Browse implements SnapshotService. Its list of backups includes those of the other plans that save the
// same, and those that the machine has inherited.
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
	chosen, err := l.firstThatWorks(func(row *snapshotv1.Row) (err error) {
		folder, err = l.browse(ctx, row, &snapshotv1.Permit{At: l.at, Paths: l.paths})
		return err
	})
	if err != nil {
		return nil, err
	}
	folder.Plan = chosen.GetPlan()
	folder.Store = chosen.GetStore()
	folder.Warning = l.explainChoice(chosen)

	for _, other := range filterRows(l.rows, isUsable) {
		sameOwner := ownerOf(other) == ownerOf(chosen.Row) && other.GetCustomer() == chosen.GetCustomer()
		sameFiles := savesTheSame(other, chosen.Row) || covers(other, l.paths)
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

// listBackups does not wait a second time for a store that has not answered.
func (l *lookup) listBackups(ctx context.Context, row *snapshotv1.Row) ([]*snapshotv1.Backup, error) {
	for _, c := range l.candidates {
		if c.Row == row && c.err != nil && fault.KindOf(c.err) == fault.Unavailable {
			return nil, c.err
		}
	}
	root, err := l.browse(ctx, row, &snapshotv1.Permit{})
	return root.GetBackups(), err
}

func (l *lookup) browse(ctx context.Context, row *snapshotv1.Row, draft *snapshotv1.Permit) (*snapshotv1.Folder, error) {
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
