package update

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/disk"
	"warren/internal/retry"
)

// Action updates the node that runs as this machine's service.
func Action(connect Connect) job.Action {
	return job.Action{
		Name: Name,
		Check: func(a *jobv1.Action) error {
			_, err := parse(a)
			return err
		},
		Do: func(ctx context.Context, c job.Call) error {
			if !privileged() {
				return errors.New("only root can update warren: run the job as root")
			}
			return thisHost(connect).do(ctx, c)
		},
	}
}

func (h host) do(ctx context.Context, c job.Call) error {
	m := h.manager()
	lock, err := m.openLock()
	if err != nil {
		return unchanged(err)
	}
	defer lock.Close()
	if c.Resumed != nil {
		disk.TryLock(lock, disk.FirstByte) // another job that has it will find the watcher
		return h.report(ctx, c, string(c.Resumed))
	}
	if alone := disk.TryLock(lock, disk.FirstByte); !alone || h.armed() {
		if alone { // the watcher has no job that would start it again
			_ = m.startWatcher(ctx)
		}
		return fmt.Errorf("another update is under way on this machine: run the job again when that is over; %s shows how it ends", m.record())
	}
	t, err := h.prepare(ctx, c)
	if err == nil && t.ID == "" {
		return nil
	}
	if err == nil {
		err = cmp.Or(ctx.Err(), c.Checkpoint([]byte(t.ID)))
	}
	if err == nil {
		err = m.arm(context.WithoutCancel(ctx), t)
	}
	if err != nil {
		return errors.Join(unchanged(err), h.disarm(context.WithoutCancel(ctx), t))
	}
	return h.report(ctx, c, t.ID)
}

func unchanged(err error) error { return fmt.Errorf("nothing was changed: %w", err) }

// prepare does all that can be done while the node runs. The trial has no ID if there
// is nothing to do.
func (h host) prepare(ctx context.Context, c job.Call) (t trial, err error) {
	r, err := parse(c.Action)
	if err != nil {
		return t, err
	}
	s, err := h.manager().service(ctx)
	if err != nil {
		return t, err
	}
	in, err := h.survey(ctx, s.pid)
	if err != nil {
		return t, err
	}
	p, refusal := h.fit(in, r)
	switch {
	case refusal != nil:
		return t, refusal
	case p == nil:
		fmt.Fprintf(c.Stdout, "warren is already at %s.\n", r.version)
		return t, nil
	}
	// Only a program that is known to work is worth returning to.
	running, err := sumOf(in.image)
	if installed, _ := sumOf(in.program); err != nil || installed != running {
		return t, cmp.Or(err, fmt.Errorf("%s is not the program that the node runs: restart the node, then run the job again", in.program))
	}
	t = trial{
		ID: rand.Text(), Phase: staged, From: in.version, To: r.version, Program: in.program, State: in.state,
		Package: filepath.Join(h.folder(), p.Sum+"."+p.Format), Format: in.format,
	}
	if Same(in.version, r.version) { // only the package manager's record is behind
		t.Phase = passed
	} else {
		t.Files = []string{in.program}
		if in.format != "" && exists(h.path(packageUnit)) {
			t.Files = append(t.Files, h.path(packageUnit))
		}
	}
	node := h.connect(in.state)
	if err := h.obtain(ctx, node, *p, t); err != nil {
		return t, err
	}
	if h.busy(t.Format) {
		fmt.Fprintln(c.Stdout, "Waiting for the package manager, which another program is using.")
	}
	if err := h.awaitPackageManager(ctx, t.Format); err != nil {
		return t, fmt.Errorf("%w: run the job again when that is over", err)
	}
	if err := h.stage(ctx, t); err != nil {
		return t, err
	}
	if t.Before, err = health(ctx, node); err != nil {
		return t, fmt.Errorf("the node does not answer (%w): run the job again when it does", err)
	}
	if err := h.reads(ctx, next(t.Program), t.Before.Needs); err != nil {
		return t, err
	}
	return t, h.save(t)
}

// obtain leaves the package as the only download. The trial is saved first, so that
// whatever follows is found after a power failure.
func (h host) obtain(ctx context.Context, node Node, p Package, t trial) error {
	if earlier, err := h.load(); err == nil {
		if err := h.disarm(ctx, earlier); err != nil {
			return err
		}
	}
	entries, _ := os.ReadDir(h.folder())
	for _, e := range entries {
		if name := filepath.Join(h.folder(), e.Name()); name != t.Package && e.Name() != lockName {
			_ = os.Remove(name) // it only takes room
		}
	}
	if err := h.room(h.folder(), p.Size-sizeOf(t.Package)); err != nil {
		return err
	}
	if err := h.save(t); err != nil {
		return err
	}
	return download(ctx, node, p, t.Package)
}

func (h host) room(dir string, size int64) error {
	if free := h.free(dir); free < size+spare {
		return fmt.Errorf("the update needs %d MiB in %s, where %d MiB are free: make room, then run the job again", (size+spare)>>20, dir, free>>20)
	}
	return nil
}

// stage puts the new files beside the old ones, and keeps the old ones.
func (h host) stage(ctx context.Context, t trial) error {
	f, err := os.Open(t.Package)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = unpack(f, func(name string, size int64, content io.Reader) error {
		file := map[string]string{packageProgram: t.Program, packageUnit: h.path(packageUnit)}[name]
		if !slices.Contains(t.Files, file) {
			return nil
		}
		switch {
		case t.Format != "":
			size *= 2 // the package manager unpacks it again
		case h.services != nil:
			size += 2 * sizeOf(file) // the old one is kept in copies
		}
		if err := h.room(filepath.Dir(file), size); err != nil {
			return err
		}
		return writeLike(file, next(file), content)
	})
	if err != nil {
		return err
	}
	for _, file := range t.Files {
		if !exists(next(file)) {
			return fmt.Errorf("the package has no %s: use the packages of make dist", filepath.Base(file))
		}
		if err := h.manager().keep(file, previous(file)); err != nil {
			return err
		}
	}
	if t.Phase == staged {
		switch said, err := h.versionOf(ctx, next(t.Program)); {
		case err != nil:
			return fmt.Errorf("the new program does not run on this machine: %w", err)
		case !Same(said, t.To):
			return fmt.Errorf("the package is of version %s, but its program says %.64q: use the packages of make dist", t.To, said)
		}
	}
	return h.manager().keep(t.Program, watcher(t.Program))
}

// writeLike writes name with the mode of file.
func writeLike(file, name string, content io.Reader) error {
	old, err := os.Stat(file)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return cmp.Or(err, f.Chmod(old.Mode().Perm()), f.Sync(), f.Close())
}

// report waits for the watcher, and says what became of the trial.
func (h host) report(ctx context.Context, c job.Call, id string) error {
	const startEvery = 30
	for i := 0; h.armed(); i++ {
		if i%startEvery == 0 { // again, in case somebody has stopped it
			if err := h.manager().startWatcher(ctx); err != nil && h.armed() {
				fmt.Fprintln(c.Stderr, err)
			}
		}
		if !retry.Pause(ctx, time.Second) {
			return fmt.Errorf("the update goes on without this job, and is rolled back if it fails: %s shows how it ends", h.manager().record())
		}
	}
	t, err := h.load()
	if err != nil || t.ID != id {
		return errors.New("the update was interrupted, and its record is gone: warren version on that machine shows what runs")
	}
	h.manager().sweep(ctx, t)
	if t.Phase == updated || t.Phase == unrecorded {
		c.Changed(&jobv1.Change{Kind: "version", Subject: "warren", Before: t.From, After: t.To})
	}
	switch t.Phase {
	case updated:
		fmt.Fprintf(c.Stdout, "warren was updated to %s.\n", t.To)
		return nil
	case unrecorded:
		return fmt.Errorf("warren %s runs, but the package manager has not recorded it (%s): run the job again", t.To, t.Why)
	case rolledBack:
		fmt.Fprint(c.Stdout, t.Log)
		if t.Since != "" {
			return fmt.Errorf("rolled back to %s: warren %s %s; the old version then %s, so the machine or its network may be at fault", t.From, t.To, t.Why, t.Since)
		}
		return fmt.Errorf("rolled back to %s: warren %s %s", t.From, t.To, t.Why)
	case staged, onProbation, passed:
	}
	return errors.Join(errors.New("the update was interrupted, or its result could not be saved: warren version on that machine shows what runs"), h.disarm(ctx, t))
}
