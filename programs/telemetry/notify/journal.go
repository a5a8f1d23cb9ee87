package notify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"warren/internal/disk"
)

// journal holds the last thing that each receiver was told on each subject. Two
// journals that have seen the same entries, in any order, agree. On disk it is a
// file of JSON lines that is appended to, and rewritten when it is mostly history.
type journal struct {
	path string

	mu      sync.Mutex
	entries map[string]map[string]*entry // by receiver and subject
	version uint64                       // counts changes
	failure error                        // of the last save

	saving sync.Mutex
	saved  uint64 // the version on disk
	room   int    // how many lines may be appended before the file is rewritten
}

// entry is immutable once it is in a journal.
type entry struct {
	// Receiver is a receiver's name, or that of a recipient's queue.
	Receiver string `json:"receiver"`
	// Subject is outcomeSubject, or begins with an alert's id or a report's.
	Subject string `json:"subject"`
	// Sequence rises with each entry on one subject.
	Sequence uint64 `json:"sequence"`
	// Author is the controller that made the entry.
	Author string `json:"author"`
	// Time is when it did, by the clock of the controller that holds the entry.
	Time time.Time `json:"time"`

	// Message is the id of the message that carries Alert, until it is delivered.
	Message string `json:"message,omitempty"`
	// Alert is nil once its end has been delivered.
	Alert   *notice  `json:"alert,omitempty"`
	Outcome *outcome `json:"outcome,omitempty"`

	version uint64
	source  string // the process that it came from; empty for this one
}

// outcome is how the last attempt to reach a receiver went.
type outcome struct {
	// Revision is the revision of the receivers file.
	Revision uint64 `json:"revision"`
	// Setup is the receiver's at the time. Journals of earlier releases have none.
	Setup       string `json:"setup,omitempty"`
	Error       string `json:"error,omitempty"`
	LastSuccess int64  `json:"last_success,omitempty"`
	// Wait is how long the next attempt has to wait.
	Wait time.Duration `json:"wait,omitempty"`
	// Due is when the report was due, or when the answer was written, in Unix milliseconds.
	Due int64 `json:"due,omitempty"`
}

const (
	outcomeSubject = "outcome"
	// retention is how long an entry is kept that nothing more will follow from.
	retention = 7 * 24 * time.Hour
	// outcomeRetention is how long it is known how a scheduled report went, or that a ticket's answer
	// has been mailed after all.
	outcomeRetention = 90 * 24 * time.Hour
)

// openJournal skips lines that it cannot read: at worst a message is repeated.
func openJournal(path string) (*journal, error) {
	j := &journal{path: path, entries: map[string]map[string]*entry{}}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		var e entry
		if json.Unmarshal(line, &e) == nil {
			j.merge(e)
		}
	}
	j.saved = j.version
	return j, nil
}

// get is the entry on a subject; its Sequence is 0 where there is none.
func (j *journal) get(receiver, subject string) entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	if e := j.entries[receiver][subject]; e != nil {
		return *e
	}
	return entry{Receiver: receiver, Subject: subject}
}

// open lists a receiver's entries of alerts whose end it has not had.
func (j *journal) open(receiver string) []*entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	var out []*entry
	for _, e := range j.entries[receiver] {
		if e.Alert != nil {
			out = append(out, e)
		}
	}
	return out
}

// openBelow lists the receivers that have open entries and whose names begin with
// a prefix, without that.
func (j *journal) openBelow(prefix string) []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var out []string
	for name, subjects := range j.entries {
		rest, below := strings.CutPrefix(name, prefix)
		if !below {
			continue
		}
		for _, e := range subjects {
			if e.Alert != nil {
				out = append(out, rest)
				break
			}
		}
	}
	return out
}

// errorsOf returns the errors in a receiver's outcomes, by subject.
func (j *journal) errorsOf(receiver string) map[string]string {
	j.mu.Lock()
	defer j.mu.Unlock()
	out := map[string]string{}
	for subject, e := range j.entries[receiver] {
		if e.Outcome != nil && e.Outcome.Error != "" {
			out[subject] = e.Outcome.Error
		}
	}
	return out
}

// rename copies the entries of a receiver, and of its recipients' queues, to its new name.
func (j *journal) rename(from, to string) {
	for _, e := range j.since(0) {
		if name, _, _ := strings.Cut(e.Receiver, "/"); name == from {
			copied := *e
			copied.Receiver = to + strings.TrimPrefix(e.Receiver, from)
			copied.source = ""
			j.merge(copied)
		}
	}
}

// merge takes the entries that are newer than the journal's.
func (j *journal) merge(entries ...entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range entries {
		if old := j.entries[e.Receiver][e.Subject]; old != nil && cmp.Or(cmp.Compare(e.Sequence, old.Sequence), cmp.Compare(e.Author, old.Author)) <= 0 {
			continue
		}
		if j.entries[e.Receiver] == nil {
			j.entries[e.Receiver] = map[string]*entry{}
		}
		j.version++
		e.version = j.version
		j.entries[e.Receiver][e.Subject] = &e
	}
}

// since lists the entries merged after a version, oldest first.
func (j *journal) since(version uint64) []*entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	if version == j.version {
		return nil
	}
	var out []*entry
	for _, subjects := range j.entries {
		for _, e := range subjects {
			if e.version > version {
				out = append(out, e)
			}
		}
	}
	slices.SortFunc(out, func(a, b *entry) int { return cmp.Compare(a.version, b.version) })
	return out
}

// expire drops old entries that are settled, or whose receiver is gone.
func (j *journal) expire(s *settings, now time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for name, subjects := range j.entries {
		gone := s.receiver(name) == nil
		kept := retention
		if name == reportOutcomes || name == answerOutcomes {
			kept = outcomeRetention
		}
		maps.DeleteFunc(subjects, func(_ string, e *entry) bool {
			isBounce := name == answerOutcomes && e.Outcome != nil && e.Outcome.Error != ""
			return !isBounce && now.Sub(e.Time) > kept && (gone || e.Alert == nil && e.Outcome == nil)
		})
	}
}

// save writes what has changed. A full disk must not keep anybody from being
// notified, so a failure is only noted, and the next call tries again.
func (j *journal) save() {
	j.saving.Lock()
	defer j.saving.Unlock()
	entries := j.since(j.saved)
	if len(entries) == 0 {
		return
	}
	newest := entries[len(entries)-1].version
	var err error
	if j.room -= len(entries); j.room >= 0 {
		err = j.write(disk.Append, entries)
	} else {
		entries = j.since(0)
		j.room = 1000 + 2*len(entries)
		err = j.write(disk.Save, entries)
	}
	if err == nil {
		j.saved = newest
	} else {
		j.room = 0 // the file may end in half a line
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.failure = err
}

func (j *journal) problem() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.failure
}

func (j *journal) write(put func(path string, data []byte) error, entries []*entry) error {
	var lines bytes.Buffer
	enc := json.NewEncoder(&lines)
	for _, e := range entries {
		if err := enc.Encode(e); err != nil {
			return err
		}
	}
	return put(j.path, lines.Bytes())
}
