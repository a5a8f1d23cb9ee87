package runner

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

const (
	// reserved is the room that is kept behind the ledger's end, so that a job can
	// still be recorded that is to clean up a full disk.
	reserved = 512 << 10
	// slack is how far the file grows beyond twice its content before it is rewritten.
	slack = 1 << 20
	// maxPast is how many jobs are remembered that have nothing left to do.
	maxPast = 4096
)

// ledger is what this machine knows of jobs: a file to which each change appends
// the job's whole state.
type ledger struct {
	recordFile
	log     *slog.Logger
	entries map[job.ID]*entry
	bounds  *jobv1.LedgerBounds
}

func openLedger(dir string, now time.Time, log *slog.Logger) (*ledger, error) {
	l := &ledger{recordFile: recordFile{path: filepath.Join(dir, "ledger")}, log: log, entries: map[job.ID]*entry{}, bounds: &jobv1.LedgerBounds{}}
	data, err := os.ReadFile(l.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the ledger of jobs: %w", err)
	}
	if lost := readRecords(&l.recordFile, data, l.apply); lost {
		log.Error("ledger of jobs is damaged; jobs from before now have to be signed again", "path", l.path)
		l.distrust(now)
	}
	for _, e := range l.entries {
		e.written = e.GetAssignment()
		e.open()
	}
	return l, nil
}

func (l *ledger) apply(record *jobv1.LedgerRecord) {
	l.bounds = cmp.Or(record.GetBounds(), l.bounds)
	j := record.GetJob()
	if len(j.GetId()) != len(job.ID{}) {
		return
	}
	if before := l.entries[job.ID(j.GetId())]; before != nil && record.GetSameAssignment() && bytes.Equal(before.GetHash(), j.GetHash()) {
		j.Assignment = before.GetAssignment()
	}
	j.Runs = slices.DeleteFunc(j.Runs, func(run *jobv1.LedgerRun) bool { return run.GetResult() == nil })
	l.entries[job.ID(j.GetId())] = &entry{LedgerJob: j}
}

// distrust rules out whatever a lost record may have used up or cancelled.
func (l *ledger) distrust(now time.Time) {
	l.bounds.Forgotten = max(l.bounds.GetForgotten(), now.UnixMilli())
	l.stale = true
	for _, e := range l.entries {
		for _, run := range e.GetRuns() {
			if run.GetProcess() == nil && run.GetProbation() == nil && !over(run) {
				e.finish(run, lostRecord(), now)
			}
		}
		e.hold(nil)
		e.InDoubt = true
	}
}

func lostRecord() *jobv1.Result {
	return outcome(denied, "warren job again", "the machine no longer knows whether it has run or cancelled a job this old")
}

// write stores an entry; nil stores the bounds. After an error the ledger is stale.
func (l *ledger) write(e *entry, sync bool) error {
	if l.needsRewrite() {
		err := l.rewrite()
		if l.stale = l.stale && err != nil; err == nil || l.stale || l.size == 0 {
			return err
		}
	}
	record := &jobv1.LedgerRecord{Bounds: l.bounds}
	if e != nil {
		held := e.GetAssignment()
		record = &jobv1.LedgerRecord{Job: e.LedgerJob, SameAssignment: held != nil && held == e.written}
		if record.GetSameAssignment() {
			e.Assignment = nil
		}
		defer func() { e.Assignment, e.written = held, held }()
	}
	data, err := appendRecord(nil, record)
	if err == nil {
		err = l.append(data, sync)
	}
	if err != nil {
		l.stale = true
		l.log.Warn("ledger of jobs could not be written", "error", err)
	}
	return err
}

func (l *ledger) rewrite() error {
	data, err := appendRecord(nil, &jobv1.LedgerRecord{Bounds: l.bounds})
	for _, e := range l.entries {
		if err == nil {
			data, err = appendRecord(data, &jobv1.LedgerRecord{Job: e.LedgerJob})
		}
	}
	if err == nil {
		err = l.replace(data)
	}
	if err != nil {
		return err
	}
	for _, e := range l.entries {
		e.written = e.GetAssignment()
	}
	l.reserve()
	return nil
}

// reserve makes the file and its room, as far as the disk allows.
func (l *ledger) reserve() {
	if l.size == 0 {
		_ = l.rewrite() // the first job tries again, and says why it fails
	} else if f, err := os.OpenFile(l.path, os.O_WRONLY, 0); err == nil {
		defer f.Close()
		allocate(f, l.size, reserved)
	}
}

// flush gets all that is known onto the disk.
func (l *ledger) flush() error {
	switch {
	case l.stale:
		return l.write(nil, true)
	case l.unsynced:
		err := l.append(nil, true)
		l.stale = err != nil
		return err
	}
	return nil
}

// prune removes jobs that are past, and raises the bounds that stand in for them.
// A job that has had other versions stays: they may expire later.
// So does one that has not expired by the signed time, if that is known: a bound from a clock that
// was ahead would refuse all new jobs.
func (l *ledger) prune(now, signed time.Time) {
	expiredBefore := min(now.Add(-time.Hour).UnixMilli(), cmp.Or(signed, now).UnixMilli())
	var past []*entry
	for _, e := range l.entries {
		switch {
		case !e.past() || slices.ContainsFunc(e.GetAccepted(), func(at int64) bool { return withinHour(at, now) }):
		case e.single() && e.GetExpires() < expiredBefore:
			l.remove(e)
		default:
			past = append(past, e)
		}
	}
	if len(past) > maxPast {
		// A standing job for device sets has nothing to do between its orders, and goes last.
		rank := func(e *entry) int {
			if e.GetMany() && e.GetExpires() == 0 && e.GetCancelled() < e.GetVersion() {
				return 1
			}
			return 0
		}
		slices.SortFunc(past, func(a, b *entry) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.GetCreated(), b.GetCreated())) })
		for _, e := range past[:len(past)-maxPast] {
			l.remove(e)
		}
	}
}

func (l *ledger) remove(e *entry) {
	b := l.bounds
	if e.single() {
		b.PrunedCreated = max(b.GetPrunedCreated(), e.GetCreated())
		b.PrunedExpires = max(b.GetPrunedExpires(), e.GetExpires())
	} else {
		b.Forgotten = max(b.GetForgotten(), e.GetCreated())
	}
	delete(l.entries, job.ID(e.GetId()))
}

// withinHour counts times ahead too, which a clock that was set back leaves.
func withinHour(at int64, now time.Time) bool { return now.Sub(time.UnixMilli(at)).Abs() < time.Hour }
