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
	// maxAdopted bounds the snapshots that one verification adopts.
	maxAdopted = 200
	// maxBackupDuration is how long after its beginning a snapshot may have arrived. A file that is
	// later was copied since, so its time says nothing.
	maxBackupDuration = 48 * time.Hour
	interrupted       = "the backup was interrupted"
)

// adoptSnapshots lists the snapshots of interrupted backups as partial runs, so that they can be
// restored, and expire. It leaves alone the history of a repository whose ledger was begun again,
// and what a person has made.
func (repo repository) adoptSnapshots(ctx context.Context, r restic.Repository, ledger *snapshotv1.Ledger) error {
	files, err := repo.store.backend.Files(ctx, repo.path("snapshots"))
	files = unlisted(files, ledger)
	if err != nil || len(files) == 0 {
		return err
	}
	described := map[string]restic.Snapshot{}
	for _, file := range files {
		if described[file.Name], err = r.Describe(ctx, file.Name); err != nil {
			return err
		}
	}

	_, err = repo.editLedger(ctx, func(ledger *snapshotv1.Ledger) {
		for _, file := range files {
			snapshot := described[file.Name]
			isBackup := len(snapshot.Tags) > 0 && snapshot.Original == "" && snapshot.Summary.Files > 0
			if isBackup && file.Modified.Sub(snapshot.Time).Abs() < maxBackupDuration {
				adopt(ledger, snapshot, file.Modified.UnixMilli(), described)
			}
		}
	})
	return err
}

// unlisted returns the files of the newest snapshots that no run has, the oldest first.
func unlisted(files []backend.File, ledger *snapshotv1.Ledger) []backend.File {
	if len(ledger.GetRuns()) == 0 {
		return nil
	}
	listed := map[string]bool{}
	for _, run := range ledger.GetRuns() {
		for _, snapshot := range run.GetSnapshots() {
			listed[snapshot.GetId()] = true
		}
	}
	// If adopted runs counted, the ledger would reach further back each time.
	first := max(0, slices.IndexFunc(ledger.GetRuns(), func(run *snapshotv1.Run) bool { return run.GetPartial() != interrupted }))
	earliest := time.UnixMilli(ledger.GetRuns()[first].GetTime())
	predatesLedger := func(file backend.File) bool { return earliest.Sub(file.Modified) > maxBackupDuration }
	if !slices.ContainsFunc(files, predatesLedger) {
		earliest = time.Time{} // the repository's very first backup may have been interrupted
	}

	files = slices.DeleteFunc(files, func(file backend.File) bool {
		return listed[file.Name] || !isHash(file.Name) || file.Modified.Before(earliest)
	})
	slices.SortFunc(files, func(a, b backend.File) int { return a.Modified.Compare(b.Modified) })
	return files[max(0, len(files)-maxAdopted):]
}

// adopt inserts a snapshot before the next run of its plan, and so never as the last backup. A dump joins
// the run that was adopted just before it.
func adopt(ledger *snapshotv1.Ledger, snapshot restic.Snapshot, arrived int64, adoptable map[string]restic.Snapshot) {
	plan := snapshot.Tags[0]
	next := slices.IndexFunc(ledger.GetRuns(), func(run *snapshotv1.Run) bool {
		return run.GetPlan() == plan && run.GetTime() > arrived && run.GetPartial() != interrupted
	})
	if next < 0 {
		return
	}

	isOfOtherBackup := func(other *snapshotv1.Snapshot) bool {
		described, isNew := adoptable[other.GetId()]
		return !isNew || described.Tags[0] != plan || slices.Equal(described.Paths, snapshot.Paths)
	}
	run := ledger.GetRuns()[max(0, next-1)]
	if !snapshot.IsDump() || slices.ContainsFunc(run.GetSnapshots(), isOfOtherBackup) {
		for slices.ContainsFunc(ledger.GetRuns(), func(other *snapshotv1.Run) bool { return other.GetTime() == arrived }) {
			arrived++ // the time identifies a run
		}
		run = &snapshotv1.Run{Plan: plan, Time: arrived, Partial: interrupted, User: ledger.GetRuns()[next].GetUser()}
		ledger.Runs = slices.Insert(ledger.Runs, next, run)
	}
	run.Snapshots = append(run.Snapshots, &snapshotv1.Snapshot{Id: snapshot.ID})
	run.Files += snapshot.Summary.Files
	run.Bytes += snapshot.Summary.Bytes
}
