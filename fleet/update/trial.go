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
	trialName = "trial.json"
	// watcherWord is the argument that makes the program the watcher.
	watcherWord = "watch-update"
)

// phase is how far a trial is.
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

// trial is what the action and the watcher tell each other. After a reboot the new
// version reads what the old one has written, so fields are only ever added.
type trial struct {
	ID    string `json:"id"`
	Phase phase  `json:"phase"`
	From  string `json:"from"`
	To    string `json:"to"`
	// Program is the installed one, and State the node's folder.
	Program string `json:"program"`
	State   string `json:"state"`
	// Files are those to be replaced, the program among them.
	Files []string `json:"files"`
	// Package is the download, and Format is set where a package manager has to record it.
	Package string `json:"package"`
	Format  string `json:"format"`
	// Before is what the old version reached.
	Before Health `json:"before"`
	// Why says what went wrong; Log is the end of the new version's log, and Since what
	// is wrong with the old version after a rollback.
	Why   string `json:"why"`
	Log   string `json:"log"`
	Since string `json:"since"`
}

// The files beside one that is replaced. They are on its file system, so that renaming
// works and programs may run.
func next(file string) string     { return beside(file, "next") }
func previous(file string) string { return beside(file, "previous") }
func watcher(file string) string  { return beside(file, "watcher") }

func beside(file, suffix string) string {
	return filepath.Join(filepath.Dir(file), "."+filepath.Base(file)+"."+suffix)
}

func (h host) load() (t trial, err error) {
	data, err := os.ReadFile(filepath.Join(h.folder(), trialName))
	if err == nil {
		err = json.Unmarshal(data, &t)
	}
	return t, err
}

func (h host) save(t trial) error {
	data, err := json.Marshal(t)
	if err == nil {
		err = disk.Save(filepath.Join(h.folder(), trialName), data)
	}
	if err != nil {
		return err
	}
	return disk.SyncPath(h.folder())
}

func (h host) folder() string { return h.manager().folder() }

func (h host) armed() bool { return h.manager().armed() }

// OnProbation tells that an update of this machine is under way, and may still be rolled back.
func OnProbation() bool { return thisHost(nil).mayRollBack() }

func (h host) mayRollBack() bool {
	if !h.armed() {
		return false
	}
	t, err := h.load()
	return err != nil || t.Phase == staged || t.Phase == onProbation
}

// disarm removes all of a trial but its file and the download. The watcher goes last,
// since it stands for a trial that is not over.
func (h host) disarm(ctx context.Context, t trial) error {
	for _, file := range t.Files {
		if err := remove(next(file), previous(file)); err != nil {
			return err
		}
	}
	return h.manager().disarm(ctx, t)
}

// Remove ends an update that is under way, and deletes all that updates have left.
func Remove(ctx context.Context) error {
	h := thisHost(nil)
	if h.armed() {
		if err := h.manager().stopWatcher(ctx); err != nil {
			return err
		}
	}
	t, _ := h.load() // there may be none
	return errors.Join(h.disarm(ctx, t), os.RemoveAll(h.folder()))
}
