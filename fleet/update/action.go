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

// Action returns the job action that updates the node which runs as this machine's service.
func Action(connect Connect) job.Action {
	return job.Action{
		Name: Name,
		Check: func(a *jobv1.Action) error {
			_, err := parseRequest(a)
			return err
		},
		Do: func(ctx context.Context, c job.Call) error {
			if !isPrivileged() {
				return errors.New("only root can update warren: run the job as root")
			}
			return thisHost(connect).runAction(ctx, c)
		},
	}
}

// runAction prepares a trial, which is one attempt at an update, and waits for its outcome. The
// watcher carries the trial out: it is a separate service that swaps the program, and rolls back if
// the new version fails. A run that is resumed, as after a reboot, only waits.
func (h host) runAction(ctx context.Context, c job.Call) error {
	platform := h.platform()
	lock, err := platform.openLock()
	if err != nil {
		return unchangedError(err)
	}
	defer lock.Close()

	if c.Resumed != nil {
		// Failing to get the lock is harmless: the job that holds it will see the watcher, and give
		// up.
		disk.TryLock(lock, disk.FirstByte)
		return h.awaitOutcome(ctx, c, string(c.Resumed))
	}

	// Another update is under way if another job holds the lock, or if its watcher is still
	// installed.
	if hasLock := disk.TryLock(lock, disk.FirstByte); !hasLock || h.hasWatcher() {
		if hasLock { // no other job is there to start the watcher
			_ = platform.startWatcher(ctx)
		}
		return fmt.Errorf("another update is under way on this machine: run the job again when that is over; %s shows how it ends", platform.watcherLogName())
	}

	t, err := h.prepareTrial(ctx, c)
	// A trial without an ID means that warren is already up to date.
	if err == nil && t.ID == "" {
		return nil
	}
	if err == nil {
		// The checkpoint tells a resumed run which trial to wait for.
		err = cmp.Or(ctx.Err(), c.Checkpoint([]byte(t.ID)))
	}
	if err == nil {
		err = platform.installWatcher(context.WithoutCancel(ctx), t)
	}
	if err != nil {
		return errors.Join(unchangedError(err), h.cleanUpTrial(context.WithoutCancel(ctx), t))
	}
	return h.awaitOutcome(ctx, c, t.ID)
}

func unchangedError(err error) error { return fmt.Errorf("nothing was changed: %w", err) }

// prepareTrial does all the steps that are possible while the node runs: it downloads and checks
// the package, stages the new files, and saves the trial. The trial has no ID if there is nothing
// to do.
func (h host) prepareTrial(ctx context.Context, c job.Call) (t trial, err error) {
	req, err := parseRequest(c.Action)
	if err != nil {
		return t, err
	}
	status, err := h.platform().nodeStatus(ctx)
	if err != nil {
		return t, err
	}
	inst, err := h.inspectInstallation(ctx, status.pid)
	if err != nil {
		return t, err
	}

	p, refusal := h.choosePackage(inst, req)
	switch {
	case refusal != nil:
		return t, refusal
	case p == nil:
		fmt.Fprintf(c.Stdout, "warren is already at %s.\n", req.version)
		return t, nil
	}

	// Only a program that is known to work is worth rolling back to.
	runningSum, err := hashFile(inst.image)
	if installedSum, _ := hashFile(inst.program); err != nil || installedSum != runningSum {
		return t, cmp.Or(err, fmt.Errorf("%s is not the program that the node runs: restart the node, then run the job again", inst.program))
	}

	// Decide which files the trial replaces: the program, and a package's systemd unit.
	t = trial{
		ID: rand.Text(), Phase: staged, From: inst.version, To: req.version, Program: inst.program, State: inst.stateDir,
		Package: filepath.Join(h.workDir(), p.Sum+"."+p.Format), Format: inst.format,
	}
	if SameVersion(inst.version, req.version) { // only the package manager's record is out of date
		t.Phase = passed
	} else {
		t.Files = []string{inst.program}
		if inst.format != "" && fileExists(h.path(packageUnit)) {
			t.Files = append(t.Files, h.path(packageUnit))
		}
	}

	node := h.connect(inst.stateDir)
	if err := h.obtainPackage(ctx, node, *p, t); err != nil {
		return t, err
	}

	if h.isPackageManagerBusy(t.Format) {
		fmt.Fprintln(c.Stdout, "Waiting for the package manager, which another program is using.")
	}
	if err := h.awaitPackageManager(ctx, t.Format); err != nil {
		return t, fmt.Errorf("%w: run the job again when that is over", err)
	}

	if err := h.stageFiles(ctx, t); err != nil {
		return t, err
	}
	// Record which parts of the mesh the node reaches before the update, for comparison with the
	// new version.
	if t.Before, err = queryHealth(ctx, node); err != nil {
		return t, fmt.Errorf("the node does not answer (%w): run the job again when it does", err)
	}
	if err := h.checkReadsFormat(ctx, nextPath(t.Program), t.Before.RequiredFormat); err != nil {
		return t, err
	}
	return t, h.saveTrial(t)
}

// obtainPackage removes the remains of earlier trials, and downloads the package. It saves the
// trial before the download, so that the files that the trial creates are found after a power
// failure.
func (h host) obtainPackage(ctx context.Context, node Node, p Package, t trial) error {
	if earlier, err := h.loadTrial(); err == nil {
		if err := h.cleanUpTrial(ctx, earlier); err != nil {
			return err
		}
	}

	entries, _ := os.ReadDir(h.workDir())
	for _, e := range entries {
		if name := filepath.Join(h.workDir(), e.Name()); name != t.Package && e.Name() != lockName {
			_ = os.Remove(name) // a file that stays only wastes space
		}
	}

	if err := h.checkSpace(h.workDir(), p.Size-fileSize(t.Package)); err != nil {
		return err
	}
	if err := h.saveTrial(t); err != nil {
		return err
	}
	return downloadPackage(ctx, node, p, t.Package)
}

// checkSpace fails unless dir has room for size bytes and the reserve.
func (h host) checkSpace(dir string, size int64) error {
	if free := h.freeSpace(dir); free < size+reservedSpace {
		return fmt.Errorf("the update needs %d MiB in %s, where %d MiB are free: make room, then run the job again", (size+reservedSpace)>>20, dir, free>>20)
	}
	return nil
}

// stageFiles puts the package's new files beside the installed ones, and backs the installed ones
// up. It checks that the new program runs and has the right version, and then copies the installed
// program to serve as the watcher.
func (h host) stageFiles(ctx context.Context, t trial) error {
	f, err := os.Open(t.Package)
	if err != nil {
		return err
	}
	defer f.Close()

	_, err = walkPackage(f, func(name string, size int64, content io.Reader) error {
		// Map the path in the package to the installed file, and skip the files that the trial does
		// not replace.
		file := map[string]string{packageProgram: t.Program, packageUnit: h.path(packageUnit)}[name]
		if !slices.Contains(t.Files, file) {
			return nil
		}

		// Add the space that later steps need for this file.
		switch {
		case t.Format != "":
			size *= 2 // the package manager unpacks it again
		case h.services != nil:
			size += 2 * fileSize(file) // Windows copies the old file twice: as the backup and as the watcher.
		}
		if err := h.checkSpace(filepath.Dir(file), size); err != nil {
			return err
		}
		return writeWithModeOf(file, nextPath(file), content)
	})
	if err != nil {
		return err
	}

	for _, file := range t.Files {
		if !fileExists(nextPath(file)) {
			return fmt.Errorf("the package has no %s: use the packages of make dist", filepath.Base(file))
		}
		if err := h.platform().duplicateFile(file, previousPath(file)); err != nil {
			return err
		}
	}

	if t.Phase == staged {
		switch reported, err := h.programVersion(ctx, nextPath(t.Program)); {
		case err != nil:
			return fmt.Errorf("the new program does not run on this machine: %w", err)
		case !SameVersion(reported, t.To):
			return fmt.Errorf("the package is of version %s, but its program says %.64q: use the packages of make dist", t.To, reported)
		}
	}
	return h.platform().duplicateFile(t.Program, watcherPath(t.Program))
}

// writeWithModeOf writes content to the file name, and gives that file the permissions of the file
// model.
func writeWithModeOf(model, name string, content io.Reader) error {
	old, err := os.Stat(model)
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

// awaitOutcome waits until the watcher has finished the trial with that ID, and reports the outcome
// to the job.
func (h host) awaitOutcome(ctx context.Context, c job.Call, trialID string) error {
	const secondsBetweenStarts = 30
	for i := 0; h.hasWatcher(); i++ {
		if i%secondsBetweenStarts == 0 { // repeatedly, in case somebody has stopped the watcher
			if err := h.platform().startWatcher(ctx); err != nil && h.hasWatcher() {
				fmt.Fprintln(c.Stderr, err)
			}
		}
		if !retry.Pause(ctx, time.Second) {
			return fmt.Errorf("the update goes on without this job, and is rolled back if it fails: %s shows how it ends", h.platform().watcherLogName())
		}
	}

	t, err := h.loadTrial()
	if err != nil || t.ID != trialID {
		return errors.New("the update was interrupted, and its record is gone: warren version on that machine shows what runs")
	}
	h.platform().removeLeftovers(ctx, t)
	if t.Phase == updated || t.Phase == unrecorded {
		c.Changed(&jobv1.Change{Kind: "version", Subject: "warren", Before: t.From, After: t.To})
	}

	// t.Why is the reason for a failure. t.Since is a problem that the old version has shown since
	// the rollback, if any. The last three phases mean that the watcher has not finished the trial.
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
	return errors.Join(errors.New("the update was interrupted, or its result could not be saved: warren version on that machine shows what runs"), h.cleanUpTrial(ctx, t))
}
