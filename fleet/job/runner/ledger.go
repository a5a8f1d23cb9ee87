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
	// reservedBytes is the disk space that is preallocated after the ledger's end, so that a job to
	// clean up a full disk can still be recorded.
	reservedBytes = 512 << 10
	// rewriteSlack is how far the file may grow beyond twice its content before it is rewritten.
	rewriteSlack = 1 << 20
	// maxFinished is how many jobs with nothing left to do are remembered.
	maxFinished = 4096
)

// Values for the parameter sync of functions that write records.
const (
	withSync    = true
	withoutSync = false
)

// ledger is this machine's durable record of jobs and their runs, which prevents a run from
// starting twice. Each change appends the job's whole state to its file. Only the assignment (the
// signed job itself, which can be large) is left out of a record if it has not changed.
type ledger struct {
	recordFile
	log     *slog.Logger
	entries map[job.ID]*entry
	// bounds are watermarks of creation and expiry times. They block replays of jobs that are no
	// longer in entries.
	bounds *jobv1.LedgerBounds
}

func openLedger(dir string, now time.Time, log *slog.Logger) (*ledger, error) {
	l := &ledger{recordFile: recordFile{path: filepath.Join(dir, "ledger")}, log: log, entries: map[job.ID]*entry{}, bounds: &jobv1.LedgerBounds{}}
	data, err := os.ReadFile(l.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the ledger of jobs: %w", err)
	}

	if lost := readRecords(&l.recordFile, data, l.applyRecord); lost {
		log.Error("ledger of jobs is damaged; jobs from before now have to be signed again", "path", l.path)
		l.markInDoubt(now)
	}
	for _, e := range l.entries {
		e.written = e.GetAssignment()
		e.decodeHeader()
	}
	return l, nil
}

// applyRecord replays one record of the file.
func (l *ledger) applyRecord(record *jobv1.LedgerRecord) {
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

// markInDoubt is called when records were lost. It blocks every job and run that a lost record may
// have started or cancelled.
func (l *ledger) markInDoubt(now time.Time) {
	l.bounds.Forgotten = max(l.bounds.GetForgotten(), now.UnixMilli())
	l.stale = true
	for _, e := range l.entries {
		for _, run := range e.GetRuns() {
			// A run with a process, or one that waits whether its work must be undone, has
			// certainly started, and may go on.
			if run.GetProcess() == nil && run.GetProbation() == nil && !isOver(run) {
				e.finishRun(run, lostRecordResult(), now)
			}
		}
		e.setAssignment(nil)
		e.InDoubt = true
	}
}

func lostRecordResult() *jobv1.Result {
	return newOutcome(denied, "warren job again", "the machine no longer knows whether it has run or cancelled a job this old")
}

// writeEntry stores an entry or, if e is nil, the bounds. After an error the file is marked stale,
// so that the next write replaces all of it.
func (l *ledger) writeEntry(e *entry, sync bool) error {
	// A rewrite stores e too, so there is nothing to append after it. If the rewrite fails but was
	// only meant to shrink the file, append instead. A stale or empty file cannot be appended to.
	if l.needsRewrite() {
		err := l.rewriteFile()
		l.stale = l.stale && err != nil
		if err == nil || l.stale || l.size == 0 {
			return err
		}
	}

	record := &jobv1.LedgerRecord{Bounds: l.bounds}
	if e != nil {
		assignment := e.GetAssignment()
		record = &jobv1.LedgerRecord{Job: e.LedgerJob, SameAssignment: assignment != nil && assignment == e.written}
		// Leave the unchanged assignment out of the record. The deferred function puts it back.
		if record.GetSameAssignment() {
			e.Assignment = nil
		}
		defer func() {
			e.Assignment = assignment
			e.written = assignment
		}()
	}

	data, err := appendRecord(nil, record)
	if err == nil {
		err = l.appendData(data, sync)
	}
	if err != nil {
		l.stale = true
		l.log.Warn("ledger of jobs could not be written", "error", err)
	}
	return err
}

func (l *ledger) rewriteFile() error {
	data, err := appendRecord(nil, &jobv1.LedgerRecord{Bounds: l.bounds})
	for _, e := range l.entries {
		if err == nil {
			data, err = appendRecord(data, &jobv1.LedgerRecord{Job: e.LedgerJob})
		}
	}
	if err == nil {
		err = l.replaceContents(data)
	}
	if err != nil {
		return err
	}

	for _, e := range l.entries {
		e.written = e.GetAssignment()
	}
	l.reserveSpace()
	return nil
}

// reserveSpace creates the file and preallocates reservedBytes, as far as the disk allows.
func (l *ledger) reserveSpace() {
	if l.size == 0 {
		_ = l.rewriteFile() // the first job tries again, and reports the error
	} else if f, err := os.OpenFile(l.path, os.O_WRONLY, 0); err == nil {
		defer f.Close()
		preallocateSpace(f, l.size, reservedBytes)
	}
}

// flush writes and syncs everything that is not on disk yet.
func (l *ledger) flush() error {
	switch {
	case l.stale:
		return l.writeEntry(nil, withSync)
	case l.unsynced:
		err := l.appendData(nil, withSync)
		l.stale = err != nil
		return err
	}
	return nil
}

// pruneFinished removes finished jobs that have expired, and then the oldest finished jobs beyond
// maxFinished. A job with several versions does not count as expired, since another version may
// expire later. A job must also have expired by trustLogTime, the time of the mesh's newest signed
// change (zero if unknown), since a bound from a clock that was ahead would refuse all new jobs.
func (l *ledger) pruneFinished(now, trustLogTime time.Time) {
	expiredBefore := min(now.Add(-time.Hour).UnixMilli(), cmp.Or(trustLogTime, now).UnixMilli())
	var finished []*entry
	for _, e := range l.entries {
		switch {
		case !e.isFinished() || slices.ContainsFunc(e.GetAccepted(), func(at int64) bool { return withinHour(at, now) }):
			continue // it has work left, or still counts towards the hourly limit of new jobs
		case e.endsWithExpiry() && e.GetExpires() < expiredBefore:
			l.removeEntry(e)
		default:
			finished = append(finished, e)
		}
	}

	if len(finished) > maxFinished {
		// A job without expiry for device sets (sensors or virtual machines) looks finished between
		// its runs, so it is removed last.
		rank := func(e *entry) int {
			isForDeviceSets := e.GetMany()
			if isForDeviceSets && e.GetExpires() == 0 && e.GetCancelled() < e.GetVersion() {
				return 1
			}
			return 0
		}
		slices.SortFunc(finished, func(a, b *entry) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.GetCreated(), b.GetCreated())) })
		for _, e := range finished[:len(finished)-maxFinished] {
			l.removeEntry(e)
		}
	}
}

// removeEntry forgets a job, and raises the bounds so that it is not accepted again.
func (l *ledger) removeEntry(e *entry) {
	b := l.bounds
	if e.endsWithExpiry() {
		b.PrunedCreated = max(b.GetPrunedCreated(), e.GetCreated())
		b.PrunedExpires = max(b.GetPrunedExpires(), e.GetExpires())
	} else {
		b.Forgotten = max(b.GetForgotten(), e.GetCreated())
	}

	delete(l.entries, job.ID(e.GetId()))
}

// withinHour reports whether at is less than an hour from now. Future times count too, since a
// clock that was set back leaves them behind.
func withinHour(at int64, now time.Time) bool { return now.Sub(time.UnixMilli(at)).Abs() < time.Hour }
