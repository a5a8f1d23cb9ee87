package update

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"warren/internal/disk"
)

const (
	trialFile = "trial.json"
	// watcherArg is the command line argument that makes the program run as the watcher.
	watcherArg = "watch-update"
)

// phase says how far a trial has got. In the phase unrecorded, the new version runs, but the
// package manager has failed to record it.
//
//	staged ─> probation ─┬─> passed ─┬─> updated
//	                     │           └─> unrecorded
//	                     └─> rolledBack
type phase string

const (
	staged      phase = "staged"
	onProbation phase = "probation"
	passed      phase = "passed"
	updated     phase = "updated"
	unrecorded  phase = "unrecorded"
	rolledBack  phase = "rolled-back"
)

// trial is the record of one attempt at an update. The action and the watcher communicate through
// its file. After a reboot the new version reads a file that the old version has written, so fields
// may only be added.
type trial struct {
	ID    string `json:"id"`
	Phase phase  `json:"phase"`
	From  string `json:"from"`
	To    string `json:"to"`
	// Program is the path of the installed program, and State is the node's state folder.
	Program string `json:"program"`
	State   string `json:"state"`
	// Files are the paths of the files to replace, including the program.
	Files []string `json:"files"`
	// Package is the path of the download. Format is set if a package manager has to record the
	// package.
	Package string `json:"package"`
	Format  string `json:"format"`
	// Before is the node's health under the old version.
	Before Health `json:"before"`
	// Why is the reason for a failure. Log is the end of the new version's log. Since describes a
	// problem that the old version has shown since the rollback.
	Why   string `json:"why"`
	Log   string `json:"log"`
	Since string `json:"since"`
}

// These functions return the paths of the new version, the backup and the watcher of an installed
// file. All are in the file's own folder, and thus on its file system, so that renaming works and
// programs may run.
func nextPath(file string) string     { return hiddenSibling(file, "next") }
func previousPath(file string) string { return hiddenSibling(file, "previous") }
func watcherPath(file string) string  { return hiddenSibling(file, "watcher") }

func hiddenSibling(file, suffix string) string {
	return filepath.Join(filepath.Dir(file), "."+filepath.Base(file)+"."+suffix)
}

func (h host) loadTrial() (t trial, err error) {
	data, err := os.ReadFile(filepath.Join(h.workDir(), trialFile))
	if err == nil {
		err = json.Unmarshal(data, &t)
	}
	return t, err
}

func (h host) saveTrial(t trial) error {
	data, err := json.Marshal(t)
	if err == nil {
		err = disk.Save(filepath.Join(h.workDir(), trialFile), data)
	}
	if err != nil {
		return err
	}
	return disk.SyncPath(h.workDir())
}

func (h host) workDir() string { return h.platform().workDir() }

func (h host) hasWatcher() bool { return h.platform().hasWatcher() }

// OnProbation reports whether an update of this machine is under way, and may still be rolled back.
func OnProbation() bool { return thisHost(nil).mayRollBack() }

func (h host) mayRollBack() bool {
	if !h.hasWatcher() {
		return false
	}
	t, err := h.loadTrial()
	return err != nil || t.Phase == staged || t.Phase == onProbation
}

// cleanUpTrial removes a trial's staged files, its backups and the watcher, but not its record or
// the download. The watcher goes last, since its presence marks a trial as unfinished.
func (h host) cleanUpTrial(ctx context.Context, t trial) error {
	for _, file := range t.Files {
		if err := removeFiles(nextPath(file), previousPath(file)); err != nil {
			return err
		}
	}
	return h.platform().removeWatcher(ctx, t)
}

// Remove ends an update that is under way, and deletes all files that updates have left.
func Remove(ctx context.Context) error {
	h := thisHost(nil)
	if h.hasWatcher() {
		if err := h.platform().stopWatcher(ctx); err != nil {
			return err
		}
	}

	t, _ := h.loadTrial() // there may be none
	return errors.Join(h.cleanUpTrial(ctx, t), os.RemoveAll(h.workDir()))
}
