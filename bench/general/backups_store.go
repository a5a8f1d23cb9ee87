package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
	"warren/test/harness"
)

// storeMemory has real nodes back up to one store, by a schedule that comes for all at once.
func storeMemory(ctx context.Context, r *run, out *report) (failure error) {
	machines := 200
	if r.quick {
		machines = 4
	}
	m, err := benchmesh.Start(ctx, r.warren, r.short, 1)
	if err != nil {
		return err
	}
	defer func() { failure = errors.Join(failure, m.Stop()) }()
	store, _, err := m.Join(ctx, r.warren, "store")
	if err != nil {
		return err
	}
	if err := preferServers(ctx, m, store.PID()); err != nil {
		return err
	}
	var names, states []string
	for n := range machines {
		name := fmt.Sprint("m", n+1)
		names = append(names, name)
		states = append(states, m.Dir+"-"+name)
	}
	if err := m.JoinMany(ctx, names, "--tag", "saved"); err != nil {
		return err
	}
	if err := r.shareRestic(states); err != nil {
		return err
	}
	folder, err := r.addPlan(ctx, m, "store", "tag:saved", 10*int(mb))
	if err != nil {
		return err
	}
	if err := r.makeRepositories(ctx, m, folder, m.Dir+"-store"); err != nil {
		return err
	}
	// The machines get at least half a minute to receive the schedule.
	start := time.Now().UTC().Add(90 * time.Second).Truncate(time.Minute)
	if err := m.Ask(ctx, nil, "snapshots", "plans", "set", "bench", "--every", start.Format("4 15 * * *"), "--timezone", "UTC"); err != nil {
		return err
	}
	retry.Pause(ctx, time.Until(start))
	before, _, err := benchmesh.Resident(store.PID())
	if err != nil {
		return err
	}
	failed, err := awaitBackups(ctx, m, machines)
	if err != nil {
		return err
	}
	_, peak, err := benchmesh.Resident(store.PID())
	if err != nil {
		return err
	}
	result := fmt.Sprintf("%.0f MB (%.0f MB before; done in %s; %d attempts failed)", peak, before, short(time.Since(start)), failed)
	out.add(rowStoreMemory, result, "", "at most 150 MB", atMost(peak, 150, "%.0f MB"))
	return nil
}

// preferServers keeps the machines from starving the store, the controllers and the technician's
// node. Starved controllers lose their leader, and all machines then reconnect, which starves them more.
func preferServers(ctx context.Context, m *benchmesh.Mesh, store int) error {
	pids := []int{store}
	for _, role := range []string{"controller", "technician"} {
		nodes, err := m.Nodes(ctx, role)
		if err != nil {
			return err
		}
		pids = slices.AppendSeq(pids, maps.Values(nodes))
	}
	for _, pid := range pids {
		if err := benchmesh.Prefer(ctx, pid); err != nil {
			return err
		}
	}
	return nil
}

// awaitBackups returns when so many machines have a backup. It counts the machines that have
// failed first, and prints why.
func awaitBackups(ctx context.Context, m *benchmesh.Mesh, machines int) (failed int, _ error) {
	hasFailed := map[string]bool{}
	for retry.Pause(ctx, 5*time.Second) {
		var rows []struct {
			Device, State, Reason string
			LastBackup            string `json:"last_backup"`
		}
		if err := m.Ask(ctx, &rows, "snapshots"); err != nil {
			fmt.Fprintln(os.Stderr, err) // the controller shares two cores with all machines
			continue
		}
		saved := 0
		for _, row := range rows {
			if row.LastBackup != "" {
				saved++
			}
			if row.State == "failed" && !hasFailed[row.Device] {
				hasFailed[row.Device] = true
				fmt.Fprintf(os.Stderr, "%s: %s\n", row.Device, row.Reason)
			}
		}
		fmt.Printf("%d of %d machines have a backup\n", saved, machines)
		if saved == machines {
			return len(hasFailed), nil
		}
	}
	return 0, ctx.Err()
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
	empty := folder + "-empty"
	passwords := filepath.Join(storeState, backupsState, "passwords", "bench")
	create := exec.CommandContext(ctx, r.restic(), "init", "--no-cache", "-r", empty)
	create.Env = append(create.Environ(), "RESTIC_PASSWORD="+password)
	var devices []struct{ ID string }
	err := errors.Join(harness.RunJSON(create, nil), m.Ask(ctx, &devices, "devices", "tag:saved"), os.MkdirAll(passwords, 0o700))
	for _, d := range devices {
		err = errors.Join(err, os.CopyFS(filepath.Join(folder, d.ID), os.DirFS(empty)), os.WriteFile(filepath.Join(passwords, d.ID), []byte(password), 0o600))
	}
	return err
}
