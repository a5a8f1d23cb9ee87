package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/bench/baseline"
	"warren/bench/benchmesh"
	"warren/internal/retry"
)

const (
	rowFirstBackup  = "a first backup of 2 GB in 20,000 files"
	rowSecondBackup = "a second backup, with 1 % of the files changed"
	rowRestore      = "the restore of all files"
	rowWithDump     = "a second backup of a plan with a dump of 20 MB"
	rowStoreMemory  = "a store's peak memory while 200 machines back up to it"
	rowNoPlanFiles  = "a machine without a plan: files of backups"
	rowNoPlanMemory = "the same, resident memory"
	rowNoPlanTime   = "the same, CPU"

	// onceIn4Years is the schedule of a plan whose backups the benchmark takes itself.
	onceIn4Years = "0 2 29 2 *"
	// backupsState is the part of a state folder that belongs to backups.
	backupsState = "fleet/backups"
)

func backupSteps() []step {
	return []step{
		{"speed", 25 * time.Minute, []string{rowFirstBackup, rowSecondBackup, rowRestore, rowWithDump}, backupSpeed},
		{"no plan", 8 * time.Minute, []string{rowNoPlanFiles, rowNoPlanMemory, rowNoPlanTime}, withoutPlan},
		{"a store", 30 * time.Minute, []string{rowStoreMemory}, storeMemory},
	}
}

func backupSpeed(ctx context.Context, r *run, out *report) error {
	f, err := r.measures(ctx, "bench-backups")
	if err != nil {
		return err
	}
	version, err := baseline.SSHVersion(ctx)
	r.baselines = append(r.baselines, f.text("restic"), version)
	for _, one := range [][2]string{{rowFirstBackup, "first"}, {rowSecondBackup, "second"}, {rowRestore, "restore"}} {
		ours := milliseconds(f.list("warren_" + one[1]))
		theirs := milliseconds(f.list("restic_" + one[1]))
		out.add(one[0], ours.String(), "restic: "+theirs.String(), "at most 1.15 of restic", atMost(ratio(ours.median(), theirs.median()), 1.15, "%.2f"))
	}

	both := milliseconds(f.list("warren_with_dump"))
	dump := milliseconds(f.list("warren_dump"))
	apart := milliseconds(f.list("warren_second")).median() + dump.median()
	out.add(rowWithDump, both.String(), "the dump alone: "+dump.String(), "at most 1.2 of the files and the dump apart", atMost(ratio(both.median(), apart), 1.2, "%.2f"))
	return err
}

// addPlan adds the store and the plan "bench", for a folder that holds size bytes. It gives the store's folder.
func (r *run) addPlan(ctx context.Context, m *benchmesh.Mesh, store, selector string, size int) (string, error) {
	dir, err := os.MkdirTemp(r.dir, "")
	if err != nil {
		return "", err
	}
	source := filepath.Join(dir, "data")
	folder := filepath.Join(dir, "store")
	data := make([]byte, size)
	_, _ = rand.Read(data) // it never fails
	return folder, errors.Join(
		os.WriteFile(source, data, 0o600),
		m.Ask(ctx, nil, "snapshots", "stores", "add", "bench", "--on", store, "--dir", folder),
		m.Ask(ctx, nil, "snapshots", "plans", "add", "bench", selector, "--store", "bench", "--path", source, "--every", onceIn4Years))
}

// withoutPlan watches idle devices in two meshes at the same time: in one another machine is
// backed up, and the other has no backups.
func withoutPlan(ctx context.Context, r *run, out *report) (failure error) {
	// One device's memory differs from the next one's by megabytes, so medians are compared.
	const (
		devices = 11
		busy    = device
		store   = "kiosk-3"
	)
	var meshes [2]*benchmesh.Mesh
	var pids [2]map[string]int
	for i := range meshes {
		dir, err := os.MkdirTemp(r.short, "")
		if err != nil {
			return err
		}
		if meshes[i], err = benchmesh.Start(ctx, r.warren, dir, devices); err != nil {
			return err
		}
		defer func() { failure = errors.Join(failure, meshes[i].Stop()) }()
		if pids[i], err = meshes[i].Nodes(ctx, "device"); err != nil {
			return err
		}
		delete(pids[i], busy)
		delete(pids[i], store)
	}
	if _, err := r.addPlan(ctx, meshes[0], store, busy, mb); err != nil {
		return err
	}
	if err := meshes[0].Ask(ctx, nil, "snapshots", "take", busy); err != nil {
		return err
	}
	// A node returns what its start has needed only after a while.
	if !r.quick {
		retry.Pause(ctx, time.Minute)
	}
	var memory, core [2]float64
	var watching errgroup.Group
	for i := range pids {
		watching.Go(func() (err error) {
			memory[i], core[i], err = r.medianCost(ctx, pids[i])
			return err
		})
	}
	if err := watching.Wait(); err != nil {
		return err
	}
	files := countFiles(filepath.Join(meshes[0].Dir, idler, backupsState))
	planned := countFiles(filepath.Join(meshes[0].Dir, device, backupsState))
	if planned == 0 {
		return fmt.Errorf("the machine with a plan has no files in %s either", backupsState)
	}
	verdict := "met"
	if files > 0 {
		verdict = "**missed**"
	}
	const other = "in a mesh without backups: "
	out.add(rowNoPlanFiles, fmt.Sprint(files), fmt.Sprint("with a plan: ", planned), "none", verdict)
	out.add(rowNoPlanMemory, fmt.Sprintf("%.1f MB", memory[0]), fmt.Sprintf(other+"%.1f MB", memory[1]), "", fmt.Sprintf("reported: %+.1f MB", memory[0]-memory[1]))
	out.add(rowNoPlanTime, fmt.Sprintf("%.2f %% of a core over %s", core[0], r.idle), fmt.Sprintf(other+"%.2f %%", core[1]), "", fmt.Sprintf("reported: %+.2f", core[0]-core[1]))
	return nil
}

// medianCost watches idle nodes. It gives their median memory in MB, and CPU time in
// percent of a core.
func (r *run) medianCost(ctx context.Context, pids map[string]int) (memory, core float64, _ error) {
	sizes := make([]float64, len(pids))
	shares := make([]float64, len(pids))
	var watching errgroup.Group
	for i, pid := range slices.Collect(maps.Values(pids)) {
		watching.Go(func() error {
			before, early := benchmesh.ProcessorTime(pid)
			readings, err := r.sampleMemory(ctx, pid)
			after, late := benchmesh.ProcessorTime(pid)
			sizes[i] = benchmesh.Median(readings)
			shares[i] = ratio(after-before, r.idle) * 100
			return errors.Join(early, err, late)
		})
	}
	err := watching.Wait()
	return benchmesh.Median(sizes), benchmesh.Median(shares), err
}

func countFiles(dir string) (n int) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error { // the folder may be missing
		if err == nil && !e.IsDir() {
			n++
		}
		return nil
	})
	return n
}
