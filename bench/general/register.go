package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"warren/bench/benchmesh"
)

func registerSteps() (steps []step) {
	for _, n := range []int{5_000, 50_000} {
		steps = append(steps, step{fmt.Sprint(n, " rows"), 10 * time.Minute, []string{registerRow(n, "an import")}, func(ctx context.Context, r *run, out *report) error {
			return withRows(ctx, r, out, n)
		}})
	}
	return steps
}

func registerRow(n int, what string) string { return fmt.Sprintf("%d,000 rows: %s", n/1000, what) }

// assets is a spreadsheet of n components.
func assets(n int) []byte {
	var b bytes.Buffer
	b.WriteString("tag,name,serial,manufacturer,model,location,bought,cost,warranty_ends,note\n")
	for i := range n {
		day := fmt.Sprintf("%02d-%02d", 1+i%12, 1+i%28)
		fmt.Fprintf(&b, "T%06d,Notebook %d,SX%07dA,Example Computers,Book %d,Office %d,2024-%s,EUR %d.90,2039-%s,Handed out with a dock and a second charger\n",
			i, i*7919%n, i, i%9, i%40, day, 600+i%900, day)
	}
	return b.Bytes()
}

func withRows(ctx context.Context, r *run, out *report, n int) (failure error) {
	dir, err := os.MkdirTemp(r.short, "")
	if err != nil {
		return err
	}
	file := filepath.Join(r.dir, fmt.Sprint(n, ".csv"))
	database := filepath.Join(r.dir, fmt.Sprint(n, ".db"))
	if err := os.WriteFile(file, assets(n), 0o600); err != nil {
		return err
	}
	mesh, err := benchmesh.Start(ctx, r.warren, dir, 1)
	if err != nil {
		return err
	}
	defer func() { failure = errors.Join(failure, mesh.Stop()) }()
	memory, start, err := controllerCost(ctx, r, mesh)
	if err != nil {
		return err
	}
	for _, c := range []struct {
		what, warren, sqlite, prints string
		runs                         int
		target                       time.Duration
	}{
		{"an import", "import components " + file + " --yes --json", ".import --csv " + file + " t", fmt.Sprint(n), 1, 30 * time.Second},
		{"a search", "search sx0004321", "select * from t where tag||name||serial||manufacturer||model||location||note like '%sx0004321%'", "Notebook", r.runs, 200 * time.Millisecond},
		{"a page of 100, sorted by name", "list components --limit 100", "select * from t order by name collate nocase limit 100", "Notebook", r.runs, 200 * time.Millisecond},
		{"an edit", "set components T004321 note=RUN --json", "update t set note='RUN' where tag='T004321'", "004321", r.runs, 50 * time.Millisecond},
	} {
		var ours, theirs sample
		for i := range c.runs {
			fill := strings.NewReplacer("RUN", fmt.Sprint(i)).Replace
			began := time.Now()
			printed, err := mesh.Command(ctx, strings.Fields("register "+fill(c.warren))...).CombinedOutput()
			ours.add(time.Since(began))
			if err != nil || !bytes.Contains(printed, []byte(c.prints)) {
				return errors.Join(err, fmt.Errorf("%s printed %.300q", c.what, printed))
			}
			began = time.Now()
			if err := exec.CommandContext(ctx, "sqlite3", database, fill(c.sqlite)).Run(); err != nil {
				return fmt.Errorf("sqlite3: %w", err)
			}
			theirs.add(time.Since(began))
		}
		out.add(registerRow(n, c.what), ours.String(), "SQLite: "+theirs.String(), "under "+short(c.target), atMost(ours.median().Seconds(), c.target.Seconds(), "%.3f s"))
	}
	if len(r.baselines) == 0 {
		version, _ := exec.CommandContext(ctx, "sqlite3", "--version").Output()
		number, _, _ := strings.Cut(string(version), " ")
		r.baselines = append(r.baselines, "SQLite "+number)
	}
	moreMemory, laterStart, err := controllerCost(ctx, r, mesh)
	if err != nil {
		return err
	}
	out.add(registerRow(n, "a controller's memory"), fmt.Sprintf("%.0f MB, and %.0f MB before", moreMemory, memory), "", "80 MB more", atMost(moreMemory-memory, 80, "%.0f MB"))
	out.add(registerRow(n, "a controller's start"), short(laterStart)+", and "+short(start)+" before", "", "1 s more", atMost((laterStart-start).Seconds(), 1, "%.2f s"))
	return nil
}

// controllerCost returns the resident memory of the largest controller after a rest, in MB, and
// how long the founder takes from its start until it lists the register.
func controllerCost(ctx context.Context, r *run, mesh *benchmesh.Mesh) (memory float64, _ time.Duration, _ error) {
	select {
	case <-ctx.Done():
	case <-time.After(min(r.idle, 20*time.Second)):
	}
	controllers, err := mesh.Nodes(ctx, "controller")
	for _, pid := range controllers {
		now, _, unread := benchmesh.Resident(pid)
		memory, err = max(memory, now), errors.Join(err, unread)
	}
	var starts sample
	for i := 0; i < r.reps && err == nil; i++ {
		err = mesh.Ask(ctx, nil, "demo", "stop", "hq-1", "--dir", mesh.Dir)
		began := time.Now()
		err = errors.Join(err, mesh.Ask(ctx, nil, "demo", "start", "hq-1", "--dir", mesh.Dir),
			mesh.Ask(ctx, nil, "--state", filepath.Join(mesh.Dir, "hq-1"), "register", "list", "components", "--limit", "1"))
		starts.add(time.Since(began))
	}
	if err != nil {
		return 0, 0, err
	}
	return memory, starts.median(), nil
}
