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

// journal records the last thing that each receiver was told on each subject, such as an alert. Two
// journals that have merged the same entries agree, whatever the order. On disk, the journal is a
// file of JSON lines. Changes are appended, and the file is rewritten when most lines are obsolete.
type journal struct {
	path string

	mu      sync.Mutex
	entries map[string]map[string]*entry // by receiver and subject
	version uint64                       // counts changes
	saveErr error                        // the error of the last save

	// saveMu serialises saves, and guards the following.
	saveMu       sync.Mutex
	savedVersion uint64 // the version on disk
	linesLeft    int    // how many lines may be appended before the file is rewritten
}

// entry is the journal's record for one receiver and subject. It is immutable once it is merged.
type entry struct {
	// Receiver is the name of a receiver or of a recipient's queue.
	Receiver string `json:"receiver"`
	// Subject is outcomeSubject, or identifies an alert, a report or a message about a ticket.
	Subject string `json:"subject"`
	// Sequence rises with each new entry on a subject.
	Sequence uint64 `json:"sequence"`
	// Author is the controller that made the entry.
	Author string `json:"author"`
	// Time is when the entry was made, converted to the clock of the controller that holds this
	// copy.
	Time time.Time `json:"time"`

	// Message is the ID of the message that carries Alert. It is cleared when that message is
	// delivered.
	Message string `json:"message,omitempty"`
	// Alert is nil once the alert's end has been delivered.
	Alert   *notice  `json:"alert,omitempty"`
	Outcome *outcome `json:"outcome,omitempty"`

	// version is the journal's version when the entry was merged.
	version       uint64
	sourceProcess string // the peer's process that sent the entry; empty for this process
}

// outcome is the result of the last attempt to reach a receiver, or to mail a report or a ticket's
// answer.
type outcome struct {
	// Revision is the revision of the receivers file at the time of the attempt.
	Revision uint64 `json:"revision"`
	// Setup is the receiver's setupDigest at that time. Journals of earlier releases have none.
	Setup string `json:"setup,omitempty"`
	Error string `json:"error,omitempty"`
	// LastSuccess is the time of the last successful attempt, in Unix milliseconds.
	LastSuccess int64 `json:"last_success,omitempty"`
	// Wait is how long the next attempt has to wait.
	Wait time.Duration `json:"wait,omitempty"`
	// Due is when the report was due, or when the answer was written, in Unix milliseconds.
	Due int64 `json:"due,omitempty"`
}

const (
	// outcomeSubject is the subject of the entry that holds a receiver's last outcome.
	outcomeSubject = "outcome"
	// retention is how long an entry is kept when it needs no further message.
	retention = 7 * 24 * time.Hour
	// outcomeRetention is how long the journal keeps the outcome of a scheduled report, and the
	// record that a ticket's answer was mailed after an earlier failure.
	outcomeRetention = 90 * 24 * time.Hour
)

// openJournal loads the journal at path. It skips unreadable lines, which at worst causes a message
// to be repeated.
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
	j.savedVersion = j.version
	return j, nil
}

// get returns the entry on a subject. If there is none, it returns a blank entry with Sequence 0.
func (j *journal) get(receiver, subject string) entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	if e := j.entries[receiver][subject]; e != nil {
		return *e
	}
	return entry{Receiver: receiver, Subject: subject}
}

// openEntries returns a receiver's entries for the alerts whose end has not been delivered to it.
func (j *journal) openEntries(receiver string) []*entry {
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

// openQueuesUnder returns the names of the queues that start with prefix and have open entries. The
// prefix is removed from the names.
func (j *journal) openQueuesUnder(prefix string) []string {
	j.mu.Lock()
	defer j.mu.Unlock()

	var out []string
	for name, subjects := range j.entries {
		rest, hasPrefix := strings.CutPrefix(name, prefix)
		if !hasPrefix {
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

// copyReceiver copies the entries of a renamed receiver, and of its recipients' queues, to the new
// name.
func (j *journal) copyReceiver(from, to string) {
	for _, e := range j.entriesAfter(0) {
		if name, _, _ := strings.Cut(e.Receiver, "/"); name == from {
			copied := *e
			copied.Receiver = to + strings.TrimPrefix(e.Receiver, from)
			copied.sourceProcess = ""
			j.merge(copied)
		}
	}
}

// merge stores each entry that is newer than the journal's entry on the same receiver and subject.
// The higher Sequence is newer, and the Author breaks a tie.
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

// entriesAfter returns the entries that were merged after a version, oldest first.
func (j *journal) entriesAfter(version uint64) []*entry {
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

// dropExpired removes the old entries that hold neither an alert nor an outcome, and the old
// entries of receivers that are not in s. The record of an answer that could not be mailed is never
// removed.
func (j *journal) dropExpired(s *settings, now time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()

	for name, subjects := range j.entries {
		isReceiverGone := s.receiverNamed(name) == nil
		maxAge := retention
		if name == reportOutcomes || name == answerOutcomes {
			maxAge = outcomeRetention
		}

		maps.DeleteFunc(subjects, func(_ string, e *entry) bool {
			isFailedAnswer := name == answerOutcomes && e.Outcome != nil && e.Outcome.Error != ""
			return !isFailedAnswer && now.Sub(e.Time) > maxAge && (isReceiverGone || e.Alert == nil && e.Outcome == nil)
		})
	}
}

// save writes the changes to disk. A full disk must not stop notifications, so save only records an
// error, and the next call tries again.
func (j *journal) save() {
	j.saveMu.Lock()
	defer j.saveMu.Unlock()

	entries := j.entriesAfter(j.savedVersion)
	if len(entries) == 0 {
		return
	}

	newestVersion := entries[len(entries)-1].version
	var err error
	// Append the changes while the file has lines left. Otherwise rewrite the file with only the
	// current entries.
	if j.linesLeft -= len(entries); j.linesLeft >= 0 {
		err = j.writeEntries(disk.Append, entries)
	} else {
		entries = j.entriesAfter(0)
		j.linesLeft = 1000 + 2*len(entries)
		err = j.writeEntries(disk.Save, entries)
	}

	if err == nil {
		j.savedVersion = newestVersion
	} else {
		j.linesLeft = 0 // force a rewrite, because the file may end in half a line
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	j.saveErr = err
}

func (j *journal) lastSaveError() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.saveErr
}

func (j *journal) writeEntries(writeFile func(path string, data []byte) error, entries []*entry) error {
	var lines bytes.Buffer
	enc := json.NewEncoder(&lines)
	for _, e := range entries {
		if err := enc.Encode(e); err != nil {
			return err
		}
	}
	return writeFile(j.path, lines.Bytes())
}
