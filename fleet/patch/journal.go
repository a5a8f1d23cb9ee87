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
	// Journal entries of one job that are less than retryWindow apart count as attempts of the same
	// run.
	retryWindow = 10 * time.Minute
)

// RemoveJournal deletes the journal of changes, after which nothing can be undone.
func RemoveJournal() error { return os.RemoveAll(journalDir) }

// journalEntry records a run that has changed packages.
type journalEntry struct {
	Job     string    `json:"job"`
	Action  string    `json:"action"`
	Ended   time.Time `json:"ended,omitzero"`
	Changes []change  `json:"changes,omitempty"`
	// Until the run has ended, the entry has no Changes. Instead it has these fields of run, from
	// which a resumed run works out its changes.
	Before   map[string]string `json:"before,omitempty"`
	Security []string          `json:"security,omitempty"`
	Planned  []change          `json:"planned,omitempty"`
}

// change records a package's version before and after a run. Before is empty if the run installed
// the package, and After is empty if the run removed it.
type change struct {
	Name   string `json:"name"`
	Before string `json:"before"`
	After  string `json:"after"`
	// Update is the ID of a Windows update. For such an update, the title takes the place of the
	// version.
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

var errJournalDamaged = errors.New("the journal of changes is damaged")

// readJournal returns the journal's entries, oldest first.
func (h host) readJournal() (entries []journalEntry, err error) {
	data, err := os.ReadFile(filepath.Join(h.path(journalDir), journalFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err == nil && json.Unmarshal(data, &entries) != nil:
		return nil, fmt.Errorf("%w: install the earlier versions, which warren patches log lists, with warren software install", errJournalDamaged)
	}
	return entries, err
}

// editJournal replaces the journal's entries by the result of edit, and keeps the newest
// maxEntries. It treats a damaged journal as empty.
func (h host) editJournal(edit func([]journalEntry) []journalEntry) error {
	entries, err := h.readJournal()
	if err != nil && !errors.Is(err, errJournalDamaged) {
		return err
	}

	entries = edit(entries)
	data, err := json.Marshal(entries[max(0, len(entries)-maxEntries):])
	if err != nil {
		return err
	}
	return disk.Save(filepath.Join(h.path(journalDir), journalFile), data)
}

// beginJournalEntry saves the state that the run needs to report its changes after the machine has
// gone down, and sets the job's checkpoint. It does nothing if the run already has an entry.
func (r *run) beginJournalEntry() error {
	if r.inJournal {
		return nil
	}

	err := r.editJournal(func(entries []journalEntry) []journalEntry {
		return append(entries, journalEntry{Job: r.jobID, Action: r.call.GetName(), Before: r.before, Security: r.securityUpdates, Planned: r.planned})
	})
	if r.inJournal = err == nil; r.inJournal {
		err = r.call.Checkpoint([]byte(inTransaction))
	}
	if err != nil {
		return fmt.Errorf("no package was changed, since the job cannot keep its record: %w", err)
	}
	return nil
}

// restoreFromJournal loads the state that beginJournalEntry has saved, unless another job has
// changed packages since.
func (r *run) restoreFromJournal() {
	entries, _ := r.readJournal() // without a journal, only the repair is reported
	if last := len(entries) - 1; last >= 0 && entries[last].Job == r.jobID && entries[last].Ended.IsZero() {
		r.before = entries[last].Before
		r.securityUpdates = entries[last].Security
		r.planned = entries[last].Planned
		r.inJournal = true
	}
}

// endJournalEntry replaces the run's open entry by one with its changes. Several attempts of one
// run share one entry.
func (r *run) endJournalEntry(changes []change, now time.Time) error {
	if !r.inJournal {
		return nil
	}

	return r.editJournal(func(entries []journalEntry) []journalEntry {
		if last := len(entries) - 1; last >= 0 && entries[last].Job == r.jobID && entries[last].Ended.IsZero() {
			entries = entries[:last]
		}
		if len(changes) == 0 {
			return entries
		}

		// Merge the changes of an earlier attempt.
		if last := len(entries) - 1; last >= 0 && entries[last].Job == r.jobID && now.Sub(entries[last].Ended).Abs() < retryWindow {
			for _, earlier := range entries[last].Changes {
				if i := slices.IndexFunc(changes, func(c change) bool { return c.Name == earlier.Name }); i >= 0 {
					changes[i].Before = earlier.Before
				} else {
					changes = append(changes, earlier)
				}
			}
			entries = entries[:last]
		}
		return append(entries, journalEntry{Job: r.jobID, Action: r.call.GetName(), Ended: now, Changes: changes})
	})
}
