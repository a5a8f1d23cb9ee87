package patch

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"warren/internal/disk"
)

const (
	journalFile = "journal.json"
	maxEntries  = 50
	// Entries of one job that are closer than this are attempts of one run.
	retryWithin = 10 * time.Minute
)

// RemoveJournal deletes what undo needs.
func RemoveJournal() error { return os.RemoveAll(journalDir) }

// entry is a run that has changed packages.
type entry struct {
	Job     string    `json:"job"`
	Action  string    `json:"action"`
	Ended   time.Time `json:"ended,omitzero"`
	Changes []change  `json:"changes,omitempty"`
	// Until the run has ended, its before, security and planned stand in their place.
	Before   map[string]string `json:"before,omitempty"`
	Security []string          `json:"security,omitempty"`
	Planned  []change          `json:"planned,omitempty"`
}

// change has an empty version for a package that was not there, or is no longer.
type change struct {
	Name   string `json:"name"`
	Before string `json:"before"`
	After  string `json:"after"`
	// Update is the ID of one of Windows, whose title stands for its version.
	Update string `json:"update,omitempty"`
}

func (c change) String() string {
	switch {
	case c.Before == "":
		return c.Name + " " + c.After + " was installed"
	case c.After == "":
		return c.Name + " " + c.Before + " was removed"
	}
	return c.Name + " " + c.Before + " -> " + c.After
}

var errDamaged = errors.New("the journal of changes is damaged")

// journal returns the entries, oldest first.
func (h host) journal() (entries []entry, err error) {
	data, err := os.ReadFile(filepath.Join(h.path(journalDir), journalFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err == nil && json.Unmarshal(data, &entries) != nil:
		return nil, fmt.Errorf("%w: install the earlier versions, which warren patches log lists, with warren software install", errDamaged)
	}
	return entries, err
}

// amend replaces the entries. A damaged journal starts over.
func (h host) amend(edit func([]entry) []entry) error {
	entries, err := h.journal()
	if err != nil && !errors.Is(err, errDamaged) {
		return err
	}
	entries = edit(entries)
	data, err := json.Marshal(entries[max(0, len(entries)-maxEntries):])
	if err != nil {
		return err
	}
	return disk.Save(filepath.Join(h.path(journalDir), journalFile), data)
}

// begin keeps what the run needs to report its changes if the machine goes down.
func (r *run) begin() error {
	if r.begun {
		return nil
	}
	err := r.amend(func(entries []entry) []entry {
		return append(entries, entry{Job: r.job, Action: r.call.GetName(), Before: r.before, Security: r.security, Planned: r.planned})
	})
	if r.begun = err == nil; r.begun {
		err = r.call.Checkpoint([]byte(inTransaction))
	}
	if err != nil {
		return fmt.Errorf("no package was changed, since the job cannot keep its record: %w", err)
	}
	return nil
}

// resume takes up what begin has kept, unless another job has changed packages since.
func (r *run) resume() {
	entries, _ := r.journal() // without it, only the repair is reported
	if n := len(entries) - 1; n >= 0 && entries[n].Job == r.job && entries[n].Ended.IsZero() {
		r.before = entries[n].Before
		r.security = entries[n].Security
		r.planned = entries[n].Planned
		r.begun = true
	}
}

// record ends the run's entry. The attempts of one run share theirs.
func (r *run) record(changes []change, now time.Time) error {
	if !r.begun {
		return nil
	}
	return r.amend(func(entries []entry) []entry {
		if n := len(entries) - 1; n >= 0 && entries[n].Job == r.job && entries[n].Ended.IsZero() {
			entries = entries[:n]
		}
		if len(changes) == 0 {
			return entries
		}
		if n := len(entries) - 1; n >= 0 && entries[n].Job == r.job && now.Sub(entries[n].Ended).Abs() < retryWithin {
			for _, first := range entries[n].Changes {
				if i := slices.IndexFunc(changes, func(c change) bool { return c.Name == first.Name }); i >= 0 {
					changes[i].Before = first.Before
				} else {
					changes = append(changes, first)
				}
			}
			entries = entries[:n]
		}
		return append(entries, entry{Job: r.job, Action: r.call.GetName(), Ended: now, Changes: changes})
	})
}
