package results

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/internal/steady"
	"warren/mesh/identity"
)

// A controller keeps the latest state of each run of a job on each machine. A state is either a
// report from the machine's lane (its numbered queue of results), a note that the leading
// controller has recorded itself, or a copy of one of these from another controller. A cursor says
// how far a lane or a controller has been read. A stored job is one that controllers hand out.

const (
	// MaxBytes is the file size at which the store is compacted.
	MaxBytes = 256 << 20
	// MaxRuns is how many runs of one job are kept for each machine. Runs that have
	// changed something are evidence, and stay up to MaxEvidence.
	MaxRuns, MaxEvidence = 20, 100
	// Retention is how long a result is kept, unless a job that is in force needs it.
	Retention = 90 * 24 * time.Hour
)

// Config configures a Store.
type Config struct {
	// File is created when needed.
	File string
	// Roster lists the controllers, and Peers reaches them by NodeID.
	Roster func() *fleet.Roster
	Peers  rpc.HTTPClient
	// InForce returns a function that reports whether a version of a stored job may still be handed
	// out. It must not call the Store.
	InForce func() func(id job.ID, version uint32) bool
	// MaxBytes defaults to the constant MaxBytes.
	MaxBytes int64
	Log      *slog.Logger
	// Clock dates and expires results. It may be nil.
	Clock *steady.Clock
}

// Job identifies the job that results belong to. Author is set only for a direct job.
type Job struct {
	ID     job.ID
	Author [32]byte
}

// Direct reports whether the author's node hands the job out itself, so that controllers do not
// store it.
func (j Job) Direct() bool { return j.Author != [32]byte{} }

// Key names one run on one machine.
type Key struct {
	Job     job.ID
	Node    identity.NodeID
	Run     uint64
	Version uint32
}

// Entry is the index entry of a result, without its texts. Its exported fields never change.
type Entry struct {
	Key
	State   jobv1.State
	Finding jobv1.Finding // set if the state is the leader's conclusion, such as "offline"
	Attempt uint32
	Alert   string
	Time    int64 // when the state was reached, in Unix milliseconds by a controller's clock
	Due     int64 // the machine's next start, in Unix milliseconds
	// Polled is set if a poller has reported on a device without an agent.
	Polled *jobv1.Polled
	Asleep bool // the run's command waits for that device

	owner        *jobResults
	laneSequence uint64 // the number of the latest report in the machine's lane
	sequence     uint64 // the entry's number in this store
	// step counts the leader's notes since that report.
	step       uint32
	hasChanges bool
	// Store.mu guards the rest: the record's position and size in the file, how much of it is
	// output and changes, and whether the entry was replaced.
	offset           int64
	size, outputSize int32
	dropped          bool
}

// StoredAfter reports whether this controller stored e later than other.
func (e *Entry) StoredAfter(other *Entry) bool { return e.sequence > other.sequence }

// jobResults holds the entries of one job.
type jobResults struct {
	Job
	created int64 // when a direct job was signed
	// sequence is the sequence number of the newest entry.
	sequence uint64
	pollers  map[identity.NodeID]bool
	// byNode has each machine's entries, newest first. A list is replaced, never modified.
	byNode map[identity.NodeID][]*Entry
}

// source is where results come from: a machine's lane, or another controller.
type source struct {
	node   identity.NodeID
	peer   bool // node is a controller
	polled bool // the lane for devices without an agent
}

func sourceOf(c *jobv1.ResultCursor) source {
	return source{identity.NodeID(c.GetNode()), c.GetPeer(), c.GetPolled()}
}

// Store keeps job results in an append-only file, with an index in memory. It is safe for
// concurrent use, and keeps no file open.
type Store struct {
	cfg    Config
	loaded sync.Once

	// mu is held while the file is read or written, but not while it is synced.
	mu      sync.RWMutex
	jobs    map[Job]*jobResults
	entries []*Entry // by sequence, as in the file
	cursors map[source]*jobv1.ResultCursor
	changed chan struct{}
	// weight is the sum of Entry.weight over the entries. The store is compacted when fileSize or
	// weight exceeds its limit.
	fileSize, weight, fileSizeLimit, weightLimit int64
	sequence                                     uint64
	err                                          error
}

// New returns a store, which loads its file on first use.
func New(cfg Config) *Store {
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, MaxBytes)
	cfg.Log = cfg.Log.With("part", "job results")
	return &Store{
		cfg: cfg, jobs: map[Job]*jobResults{}, cursors: map[source]*jobv1.ResultCursor{}, changed: make(chan struct{}),
		fileSizeLimit: cfg.MaxBytes, weightLimit: cfg.MaxBytes / 2,
	}
}

// lockForReading loads the file if necessary, takes the read lock and returns the unlock function.
func (s *Store) lockForReading() func() {
	s.loaded.Do(s.loadFile)
	s.mu.RLock()
	return s.mu.RUnlock
}

// Err returns the error of the last write, or nil.
func (s *Store) Err() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.err
}

// Of returns a job's results by machine, the newest version and run first.
func (s *Store) Of(j Job) map[identity.NodeID][]*Entry {
	defer s.lockForReading()()
	if r := s.jobs[j]; r != nil {
		return maps.Clone(r.byNode)
	}
	return nil
}

// On returns a job's results on one machine, newest first.
func (s *Store) On(j Job, node identity.NodeID) []*Entry {
	defer s.lockForReading()()
	if r := s.jobs[j]; r != nil {
		return r.byNode[node]
	}
	return nil
}

// Pollers returns the pollers that have had results of a job for devices without an agent.
func (s *Store) Pollers(j Job) []identity.NodeID {
	defer s.lockForReading()()
	if r := s.jobs[j]; r != nil {
		return slices.Collect(maps.Keys(r.pollers))
	}
	return nil
}

// Revision returns a number that changes whenever the job gets a result.
func (s *Store) Revision(j Job) uint64 {
	defer s.lockForReading()()
	if r := s.jobs[j]; r != nil {
		return r.sequence
	}
	return 0
}

// Direct returns the direct jobs, each with the time at which it was signed.
func (s *Store) Direct() map[Job]int64 {
	defer s.lockForReading()()
	out := map[Job]int64{}
	for j, r := range s.jobs {
		if j.Direct() {
			out[j] = r.created
		}
	}
	return out
}

// ChangedSince lists the stored jobs that have got a result since a time.
func (s *Store) ChangedSince(t time.Time) (ids []job.ID) {
	defer s.lockForReading()()
	for j, r := range s.jobs {
		if !j.Direct() && r.sequence >= uint64(max(t.UnixMicro(), 0)) { // sequence numbers follow the clock
			ids = append(ids, j.ID)
		}
	}
	return ids
}

// Touched lists the stored jobs whose results have changed after a sequence number, possibly with
// duplicates. It also returns the sequence number for the next call, and a channel that is closed
// at the next change.
func (s *Store) Touched(after uint64) (ids []job.ID, next uint64, changed <-chan struct{}) {
	defer s.lockForReading()()
	for _, e := range s.entriesAfter(after) {
		if !e.owner.Direct() {
			ids = append(ids, e.Job)
		}
	}
	return slices.Compact(ids), s.sequence, s.changed
}

func (s *Store) entriesAfter(sequence uint64) []*Entry {
	i, _ := slices.BinarySearchFunc(s.entries, sequence+1, func(e *Entry, n uint64) int { return cmp.Compare(e.sequence, n) })
	return s.entries[i:]
}

// Read returns the full result of an entry, or of the entry that has replaced it.
func (s *Store) Read(e *Entry) (*jobv1.Result, error) {
	defer s.lockForReading()()
	if e = s.findEntry(e.owner.Job, e.Key); e == nil {
		return nil, os.ErrNotExist
	}

	f, err := os.Open(s.cfg.File)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	stored, err := readStoredResult(f, e)
	return stored.GetResult(), err
}

func (s *Store) findEntry(j Job, k Key) *Entry {
	if r := s.jobs[j]; r != nil {
		for _, e := range r.byNode[k.Node] {
			if e.Key == k {
				return e
			}
		}
	}
	return nil
}

// Note is a state of a stored job's run that the leader records itself, rather than taking it from
// the machine's lane.
type Note struct {
	Key
	// Seen is the entry on which the leader based the note, or nil.
	Seen    *Entry
	Result  *jobv1.Result
	Finding jobv1.Finding
}

// Note stores each note whose run has not changed since Note.Seen.
func (s *Store) Note(notes []Note) error {
	now := s.cfg.Clock.Latest().UnixMilli()
	var all []incoming
	for _, n := range notes {
		r := n.Result
		r.Job = n.Job.String()
		r.Version = n.Version
		r.Run = n.Run
		r.Manifest = nil

		stored := &jobv1.StoredResult{Result: r, Step: 1, Time: now, Finding: n.Finding}
		if n.Seen != nil {
			stored.Lane = n.Seen.laneSequence
			stored.Step = n.Seen.step + 1
		}
		if in, ok := sanitiseResult(stored, n.Node); ok {
			in.isNote = true
			in.basedOn = n.Seen
			all = append(all, in)
		}
	}

	return s.storeResults(all, nil)
}

// storeResults durably stores the results that are new, and then the cursor, which may be nil.
func (s *Store) storeResults(all []incoming, cursor *jobv1.ResultCursor) error {
	s.loaded.Do(s.loadFile)
	s.mu.Lock()
	f, err := s.writeResults(all, cursor)
	s.err = err
	full := s.fileSize > s.fileSizeLimit || s.weight > s.weightLimit
	s.mu.Unlock()

	if f != nil {
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil && full {
		const routine = false
		err = s.compact(routine)
	}
	return err
}

// writeResults appends the new results and the cursor to the file, and indexes them. If it has
// opened the file, it returns the file for the caller to sync and close. s.mu must be held.
func (s *Store) writeResults(all []incoming, cursor *jobv1.ResultCursor) (*os.File, error) {
	all = slices.DeleteFunc(all, func(in incoming) bool { return !s.shouldStore(in) })
	if len(all) == 0 && cursor == nil {
		return nil, nil
	}

	var frames []byte
	for _, in := range all {
		// Sequence numbers follow the clock, so that a lost or restored store repeats none.
		s.sequence = max(s.sequence+1, uint64(time.Now().UnixMicro()))
		in.stored.Sequence = s.sequence
		in.entry.sequence = s.sequence
		frames = in.entry.appendResultFrame(frames, s.fileSize, in.stored)
	}
	if cursor != nil {
		frames = appendFrame(frames, &jobv1.ResultRecord{What: &jobv1.ResultRecord_Cursor{Cursor: cursor}})
	}

	f, err := s.appendToFile(frames)
	if err != nil {
		return f, err
	}

	for _, in := range all {
		s.addToIndex(in)
	}
	if cursor != nil {
		s.cursors[sourceOf(cursor)] = cursor
	}

	if len(all) > 0 {
		close(s.changed)
		s.changed = make(chan struct{})
	}
	return f, nil
}

// shouldStore reports whether a result supersedes the stored entry of its run or, if there is none,
// is recent enough to be kept.
func (s *Store) shouldStore(in incoming) bool {
	e := in.entry
	existing := s.findEntry(in.job, in.entry.Key)
	switch {
	// The run's state has changed since the leader based its note on it.
	case in.isNote && existing != in.basedOn:
		return false
	case existing != nil:
		// A later report in the lane wins. For the same report, the one with more notes on top of
		// it wins, and then the higher state.
		return cmp.Or(cmp.Compare(e.laneSequence, existing.laneSequence), cmp.Compare(e.step, existing.step), cmp.Compare(e.State, existing.State)) > 0
	case s.jobs[in.job] == nil:
		return true
	}

	// The run is new. It is stored unless the limit on a machine's runs would drop it at once.
	kept, _ := trimRuns(s.insertSorted(s.jobs[in.job].byNode[e.Node], e))
	return slices.Contains(kept, e)
}

func (s *Store) addToIndex(in incoming) {
	e := in.entry
	r := s.jobs[in.job]
	if r == nil {
		r = &jobResults{Job: in.job, created: in.created, pollers: map[identity.NodeID]bool{}, byNode: map[identity.NodeID][]*Entry{}}
		s.jobs[in.job] = r
	}
	if e.Polled != nil {
		r.pollers[job.PollerOf(e.Polled)] = true
	}

	list := r.byNode[e.Node]
	if existing := s.findEntry(in.job, e.Key); existing != nil {
		s.dropEntry(existing)
	}

	e.owner = r
	s.entries = append(s.entries, e)
	s.weight += e.weight()

	kept, dropped := trimRuns(s.insertSorted(list, e))
	r.byNode[e.Node] = kept
	r.sequence = e.sequence
	if dropped != nil {
		s.dropEntry(dropped)
	}
}

func (s *Store) dropEntry(e *Entry) {
	e.dropped = true
	s.weight -= e.weight()
}

// weight returns the bytes that an entry takes in the file without its output and changes, or in
// memory if that is more.
func (e *Entry) weight() int64 { return max(int64(e.size-e.outputSize), 512) }

// insertSorted returns a copy of list with e in its place, replacing any entry with the same key.
func (s *Store) insertSorted(list []*Entry, e *Entry) []*Entry {
	if i := slices.IndexFunc(list, func(existing *Entry) bool { return existing.Key == e.Key }); i >= 0 {
		list = slices.Concat(list[:i], list[i+1:])
	}

	future := s.cfg.Clock.Latest().Add(5 * time.Minute).UnixMilli()
	i := slices.IndexFunc(list, func(existing *Entry) bool { return e.isNewerThan(existing, future) })
	if i < 0 {
		i = len(list)
	}
	return slices.Concat(list[:i], []*Entry{e}, list[i:])
}

// isNewerThan orders the runs of one machine. Run numbers come from a clock, and runs numbered by a
// clock that was ahead must not stay the newest. A Time after future is also from such a clock.
func (e *Entry) isNewerThan(other *Entry, future int64) bool {
	switch {
	case e.Version != other.Version:
		return e.Version > other.Version
	// Run 0 is not numbered by a clock, and is always the oldest.
	case e.Run == 0 || other.Run == 0:
		return e.Run > other.Run
	case (e.Time > future) != (other.Time > future):
		// Only one of the two is dated in the future, and that one counts as the older.
		return other.Time > future
	case e.wasReportedAfter(other):
		return true
	case other.wasReportedAfter(e):
		return false
	}
	return e.Run > other.Run
}

// wasReportedAfter reports whether e is later than other both in the machine's lane and by the
// controller's clock.
func (e *Entry) wasReportedAfter(other *Entry) bool {
	return other.laneSequence != 0 && e.laneSequence > other.laneSequence && e.Time >= other.Time
}

// trimRuns drops the oldest dispensable run from a list that has one too many. Run 0 of the newest
// version stays, since it records that the machine has the job. So does the newest failure, which
// a job that runs often would otherwise lose before anybody has looked.
func trimRuns(list []*Entry) (kept []*Entry, dropped *Entry) {
	if len(list) <= MaxRuns {
		return list, nil
	}

	newestFailure := slices.IndexFunc(list, func(e *Entry) bool { return job.IsFailure(e.State) })
	for i := len(list) - 1; i >= MaxRuns-1; i-- {
		e := list[i]
		recordsHandover := e.Run == 0 && e.Version == list[0].Version
		isEvidence := e.hasChanges && len(list) <= MaxEvidence
		if !recordsHandover && !isEvidence && i != newestFailure {
			return slices.Delete(list, i, i+1), e
		}
	}
	return list, nil
}
