package store

import (
	"context"
	"slices"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/restic"
)

const (
	// maxAdopted limits the number of snapshots that one verification adds to the ledger.
	maxAdopted = 200
	// maxBackupDuration is the longest plausible time between the start of a snapshot and the
	// arrival of its file. A file with a later modification time has been copied since, so that
	// time is not its arrival.
	maxBackupDuration = 48 * time.Hour
	// reasonInterrupted is the value of Run.Partial that marks an adopted run.
	reasonInterrupted = "the backup was interrupted"
)

// adoptSnapshots adds the snapshots that interrupted backups have left behind to the ledger, as
// partial runs, so that they can be restored and can expire. It ignores snapshots that a person has
// made, and snapshots from before the ledger was started afresh.
func (repo repository) adoptSnapshots(ctx context.Context, r restic.Repository, ledger *snapshotv1.Ledger) error {
	files, err := repo.store.backend.Files(ctx, repo.path("snapshots"))
	files = unlistedSnapshots(files, ledger)
	if err != nil || len(files) == 0 {
		return err
	}

	snapshotsByID := map[string]restic.Snapshot{}
	for _, file := range files {
		if snapshotsByID[file.Name], err = r.Describe(ctx, file.Name); err != nil {
			return err
		}
	}

	_, err = repo.editLedger(ctx, func(ledger *snapshotv1.Ledger) {
		for _, file := range files {
			snapshot := snapshotsByID[file.Name]
			// A backup is tagged with its plan and has files. Original is set in a snapshot that a
			// person has derived from another with restic.
			isBackup := len(snapshot.Tags) > 0 && snapshot.Original == "" && snapshot.Summary.Files > 0
			if isBackup && file.Modified.Sub(snapshot.Time).Abs() < maxBackupDuration {
				adoptSnapshot(ledger, snapshot, file.Modified.UnixMilli(), snapshotsByID)
			}
		}
	})
	return err
}

// unlistedSnapshots returns the snapshot files that belong to no run in the ledger, the oldest
// first. If there are more than maxAdopted, it returns the newest ones.
func unlistedSnapshots(files []backend.File, ledger *snapshotv1.Ledger) []backend.File {
	if len(ledger.GetRuns()) == 0 {
		return nil
	}

	listed := map[string]bool{}
	for _, run := range ledger.GetRuns() {
		for _, snapshot := range run.GetSnapshots() {
			listed[snapshot.GetId()] = true
		}
	}

	// Ignore files from before the first regular run. Adopted runs do not count as the first, or
	// the ledger would reach further back with each verification.
	first := max(0, slices.IndexFunc(ledger.GetRuns(), func(run *snapshotv1.Run) bool { return run.GetPartial() != reasonInterrupted }))
	earliest := time.UnixMilli(ledger.GetRuns()[first].GetTime())
	predatesLedger := func(file backend.File) bool { return earliest.Sub(file.Modified) > maxBackupDuration }
	if !slices.ContainsFunc(files, predatesLedger) {
		// No file is much older than the ledger, so the repository's very first backup may have
		// been interrupted.
		earliest = time.Time{}
	}

	files = slices.DeleteFunc(files, func(file backend.File) bool {
		return listed[file.Name] || !isHash(file.Name) || file.Modified.Before(earliest)
	})
	slices.SortFunc(files, func(a, b backend.File) int { return a.Modified.Compare(b.Modified) })
	return files[max(0, len(files)-maxAdopted):]
}

// adoptSnapshot inserts a snapshot into the ledger before the next regular run of its plan. Without
// such a run it does nothing, so an adopted run never becomes the plan's last backup. A dump joins
// the preceding adopted run if both are from the same backup.
//
// arrivedAt is in Unix milliseconds. unlisted holds, by ID, all snapshots that are being considered
// for adoption.
func adoptSnapshot(ledger *snapshotv1.Ledger, snapshot restic.Snapshot, arrivedAt int64, unlisted map[string]restic.Snapshot) {
	plan := snapshot.Tags[0]
	next := slices.IndexFunc(ledger.GetRuns(), func(run *snapshotv1.Run) bool {
		return run.GetPlan() == plan && run.GetTime() > arrivedAt && run.GetPartial() != reasonInterrupted
	})
	if next < 0 {
		return
	}

	// The snapshot starts a run of its own, unless it is a dump that belongs with the preceding
	// run. It belongs there if all of that run's snapshots are being adopted now, are of the same
	// plan, and have other paths than this one.
	isOfOtherBackup := func(other *snapshotv1.Snapshot) bool {
		details, wasUnlisted := unlisted[other.GetId()]
		return !wasUnlisted || details.Tags[0] != plan || slices.Equal(details.Paths, snapshot.Paths)
	}
	run := ledger.GetRuns()[max(0, next-1)]
	if !snapshot.IsDump() || slices.ContainsFunc(run.GetSnapshots(), isOfOtherBackup) {
		for slices.ContainsFunc(ledger.GetRuns(), func(other *snapshotv1.Run) bool { return other.GetTime() == arrivedAt }) {
			arrivedAt++ // the time identifies a run
		}
		run = &snapshotv1.Run{Plan: plan, Time: arrivedAt, Partial: reasonInterrupted, User: ledger.GetRuns()[next].GetUser()}
		ledger.Runs = slices.Insert(ledger.Runs, next, run)
	}

	run.Snapshots = append(run.Snapshots, &snapshotv1.Snapshot{Id: snapshot.ID})
	run.Files += snapshot.Summary.Files
	run.Bytes += snapshot.Summary.Bytes
}
