package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/scripts/benchmesh"
	"warren/scripts/peer"
)

const (
	rowFirstBackup  = "a first backup of 2 GB in 20,000 files"
	rowSecondBackup = "a second backup, with 1 % of the files changed"
	rowRestore      = "the restore of all files"
	rowStoreMemory  = "a store's peak memory while 50 machines back up to it"
	rowNoPlanFiles  = "a machine without a plan: files of backups"
	rowNoPlanMemory = "the same, resident memory"
	rowNoPlanTime   = "the same, processor"

	// onceIn4Years is the schedule of a plan whose backups the benchmark takes itself.
	onceIn4Years = "0 2 29 2 *"
	// backupsState is the part of a state folder that belongs to backups.
	backupsState = "fleet/backups"
)

func backupSteps() []step {
	return []step{
		{"speed", 25 * time.Minute, []string{rowFirstBackup, rowSecondBackup, rowRestore}, backupSpeed},
		{"no plan", 5 * time.Minute, []string{rowNoPlanFiles, rowNoPlanMemory, rowNoPlanTime}, withoutPlan},
		{"a store", 20 * time.Minute, []string{rowStoreMemory}, storeMemory},
	}
}

func backupSpeed(ctx context.Context, r *run, out *report) error {
	f, err := r.measures(ctx, "bench-backups")
	if err != nil {
		return err
	}
	version, err := peer.SSHVersion(ctx)
	r.peers = append(r.peers, f.text("restic"), version)
	for _, one := range [][2]string{{rowFirstBackup, "first"}, {rowSecondBackup, "second"}, {rowRestore, "restore"}} {
		ours, theirs := milliseconds(f.list("warren_"+one[1])), milliseconds(f.list("restic_"+one[1]))
		out.add(one[0], ours.String(), "restic: "+theirs.String(), "at most 1.15 of restic", atMost(ratio(ours.median(), theirs.median()), 1.15, "%.2f"))
	}
	return err
}

// addPlan adds the store and the plan "bench", for a folder that holds size bytes. It gives the store's folder.
func (r *run) addPlan(ctx context.Context, m *benchmesh.Mesh, store, selector string, size int) (string, error) {
	dir, err := os.MkdirTemp(r.dir, "")
	if err != nil {
		return "", err
	}
	source, folder, data := filepath.Join(dir, "data"), filepath.Join(dir, "store"), make([]byte, size)
	_, _ = rand.Read(data) // it never fails
	return folder, errors.Join(
		os.WriteFile(source, data, 0o600),
		m.Ask(ctx, nil, "snapshots", "stores", "add", "bench", "--on", store, "--dir", folder),
		m.Ask(ctx, nil, "snapshots", "plans", "add", "bench", selector, "--store", "bench", "--path", source, "--every", onceIn4Years))
}

// withoutPlan watches two idle devices at the same time: one in a mesh where another machine is
// backed up, and one in a mesh without backups.
func withoutPlan(ctx context.Context, r *run, out *report) error {
	var meshes [2]*benchmesh.Mesh
	var pids [2]int
	for i := range meshes {
		dir, err := os.MkdirTemp(r.short, "")
		if err != nil {
			return err
		}
		if meshes[i], err = benchmesh.Start(ctx, r.warren, dir, 3); err != nil {
			return err
		}
		defer meshes[i].Stop()
		devices, err := meshes[i].Nodes(ctx, "device")
		if err != nil {
			return err
		}
		pids[i] = devices[idler]
	}
	if _, err := r.addPlan(ctx, meshes[0], "kiosk-3", device, mb); err != nil {
		return err
	}
	if err := meshes[0].Ask(ctx, nil, "snapshots", "take", device); err != nil {
		return err
	}
	var memory, core [2]float64
	var errs [2]error
	var watching sync.WaitGroup
	for i, pid := range pids {
		watching.Go(func() {
			before, early := benchmesh.ProcessorTime(pid)
			sizes, err := r.rest(ctx, pid)
			after, late := benchmesh.ProcessorTime(pid)
			memory[i], core[i], errs[i] = at(sizes, 0.5), ratio(after-before, r.idle)*100, errors.Join(early, err, late)
		})
	}
	watching.Wait()
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	files, planned := countFiles(filepath.Join(meshes[0].Dir, idler, backupsState)), countFiles(filepath.Join(meshes[0].Dir, device, backupsState))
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

func countFiles(dir string) (n int) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error { // the folder may be missing
		if err == nil && !e.IsDir() {
			n++
		}
		return nil
	})
	return n
}

// storeMemory has real nodes back up to one store, all asked at the same moment.
func storeMemory(ctx context.Context, r *run, out *report) error {
	// The bar is for 200 machines, which two cores do not carry as real nodes.
	machines, size := 50, 10*int(mb)
	if r.quick {
		machines = 4
	}
	m, err := benchmesh.Start(ctx, r.warren, r.short, machines)
	if err != nil {
		return err
	}
	defer m.Stop()
	node, _, err := m.Join(ctx, r.warren, "store")
	if err != nil {
		return err
	}
	defer benchmesh.End(node)
	var kioskNames, states []string
	for n := range machines {
		name := fmt.Sprint("kiosk-", n+1)
		kioskNames, states = append(kioskNames, name), append(states, filepath.Join(m.Dir, name))
	}
	store := node.Process.Pid
	before, _, err := benchmesh.Resident(store)
	if err != nil {
		return err
	}
	if err := r.shareRestic(states); err != nil {
		return err
	}
	folder, err := r.addPlan(ctx, m, "store", "tag:kiosk", size)
	if err != nil {
		return err
	}
	if err := r.makeRepositories(ctx, m, folder, m.Dir+"-store"); err != nil {
		return err
	}
	began := time.Now()
	// So many restics starve the nodes beside them, and a machine that seems offline is asked again.
	const rounds = 4
	repeated := 0
	for round := 0; len(kioskNames) > 0; round++ {
		if round == rounds {
			return fmt.Errorf("%d machines made no backup", len(kioskNames))
		}
		var taking errgroup.Group
		for names := range slices.Chunk(kioskNames, 25) { // one command asks only 32 machines at a time
			taking.Go(func() error { return m.Ask(ctx, nil, append([]string{"snapshots", "take"}, names...)...) })
		}
		_ = taking.Wait() // the list says who has failed
		var rows []struct{ Device, State, Reason string }
		if err := m.Ask(ctx, &rows, "snapshots"); err != nil {
			return err
		}
		kioskNames = nil
		for _, row := range rows {
			if row.State != "unverified" || row.Reason != "" {
				kioskNames = append(kioskNames, row.Device)
				fmt.Fprintln(os.Stderr, row.Device, row.State, row.Reason)
			}
		}
		repeated += len(kioskNames)
	}
	took := time.Since(began)
	if saved, _ := filepath.Glob(filepath.Join(folder, "*", "ledger.json")); len(saved) != machines {
		return fmt.Errorf("of %d machines, %d have a backup", machines, len(saved))
	}
	_, peak, err := benchmesh.Resident(store)
	if err == nil {
		out.add(rowStoreMemory, fmt.Sprintf("%.0f MB (%.0f MB before; %d real nodes, done in %s, %d asked again)", peak, before, machines, short(took), repeated), "", "at most 150 MB, with 200", "reported")
	}
	return err
}

func (r *run) restic() string { return filepath.Join(filepath.Dir(r.warren), "restic") }

// shareRestic links one restic into state folders, as if each machine had fetched it before.
func (r *run) shareRestic(states []string) error {
	program, err := os.ReadFile(r.restic())
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%x", sha256.Sum256(program))
	shared := filepath.Join(r.short, name)
	err = os.WriteFile(shared, program, 0o700)
	for _, state := range states {
		dir := filepath.Join(state, backupsState, "programs")
		err = errors.Join(err, os.MkdirAll(dir, 0o700), os.Link(shared, filepath.Join(dir, name)))
	}
	return err
}

// makeRepositories gives every member a copy of one empty repository, which saves minutes of restic init.
func (r *run) makeRepositories(ctx context.Context, m *benchmesh.Mesh, folder, storeState string) error {
	const password = "bench"
	empty, passwords := folder+"-empty", filepath.Join(storeState, backupsState, "passwords", "bench")
	create := exec.CommandContext(ctx, r.restic(), "init", "--no-cache", "-r", empty)
	create.Env = append(create.Environ(), "RESTIC_PASSWORD="+password)
	var devices []struct{ ID string }
	err := errors.Join(benchmesh.Do(create, nil), m.Ask(ctx, &devices, "devices", "tag:kiosk"), os.MkdirAll(passwords, 0o700))
	for _, d := range devices {
		err = errors.Join(err, os.CopyFS(filepath.Join(folder, d.ID), os.DirFS(empty)), os.WriteFile(filepath.Join(passwords, d.ID), []byte(password), 0o600))
	}
	return err
}
