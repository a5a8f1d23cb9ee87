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

const (
	// MaxBytes is the size of the file at which room is made.
	MaxBytes = 256 << 20
	// MaxRuns is how many runs of one job are kept for each machine. Runs that have
	// changed something are evidence, and stay up to MaxEvidence.
	MaxRuns, MaxEvidence = 20, 100
	// Retention is how long a result is kept that no job in force needs.
	Retention = 90 * 24 * time.Hour
)

// Config of a Store.
type Config struct {
	// File is created when needed.
	File string
	// Roster tells which controllers there are, and Peers reaches them by NodeID.
	Roster func() *fleet.Roster
	Peers  rpc.HTTPClient
	// InForce gives a test for whether a version of a stored job may still be handed
	// out. It must not call the Store.
	InForce func() func(id job.ID, version uint32) bool
	// MaxBytes of 0 is the package's.
	MaxBytes int64
	Log      *slog.Logger
	// Clock dates and expires results. It may be nil.
	Clock *steady.Clock
}

// Job is whose results they are. Only a direct job has its author's key.
type Job struct {
	ID     job.ID
	Author [32]byte
}

// Direct tells whether the job is not one that controllers hold.
func (j Job) Direct() bool { return j.Author != [32]byte{} }

// Key names one run on one machine.
type Key struct {
	Job     job.ID
	Node    identity.NodeID
	Run     uint64
	Version uint32
}

// Entry is a result without its texts. Its exported fields never change.
type Entry struct {
	Key
	State   jobv1.State
	Finding jobv1.Finding
	Attempt uint32
	Alert   string
	// Time is when the state was reached, by a controller's clock, and Due the
	// machine's next start; in Unix milliseconds.
	Time, Due int64
	// Polled is set where a poller has reported on a device without an agent.
	Polled *jobv1.Polled
	Asleep bool

	of             *runs
	lane, sequence uint64
	step           uint32
	changes        bool
	// Guarded by Store.mu: where the record is, how much of it is output and changes,
	// and whether it was replaced.
	at         int64
	size, bulk int32
	gone       bool
}

// StoredAfter tells whether this controller has stored e later than other.
func (e *Entry) StoredAfter(other *Entry) bool { return e.sequence > other.sequence }

// runs are the results of one job.
type runs struct {
	Job
	created int64 // of a direct job
	// sequence is that of the newest entry.
	sequence uint64
	pollers  map[identity.NodeID]bool
	// byNode has the newest first. A list is replaced, never changed.
	byNode map[identity.NodeID][]*Entry
}

// source is a machine's lane, or another controller.
type source struct {
	node         identity.NodeID
	peer, polled bool
}

func sourceOf(c *jobv1.ResultCursor) source {
	return source{identity.NodeID(c.GetNode()), c.GetPeer(), c.GetPolled()}
}

// Store is safe for concurrent use. It keeps no file open.
type Store struct {
	cfg    Config
	loaded sync.Once

	// mu is held while the file is read or written, but not while it is synced.
	mu      sync.RWMutex
	jobs    map[Job]*runs
	order   []*Entry // by sequence, as in the file
	cursors map[source]*jobv1.ResultCursor
	changed chan struct{}
	// end is the size of the file, and weight the sum over the entries. Room is made
	// when one passes its limit.
	end, weight, endLimit, weightLimit int64
	sequence                           uint64
	err                                error
}

// New reads nothing yet.
func New(cfg Config) *Store {
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, MaxBytes)
	cfg.Log = cfg.Log.With("part", "job results")
	return &Store{
		cfg: cfg, jobs: map[Job]*runs{}, cursors: map[source]*jobv1.ResultCursor{}, changed: make(chan struct{}),
		endLimit: cfg.MaxBytes, weightLimit: cfg.MaxBytes / 2,
	}
}

// reading locks the store for that, and gives what unlocks it.
func (s *Store) reading() func() {
	s.loaded.Do(s.load)
	s.mu.RLock()
	return s.mu.RUnlock
}

// Err is why the last write failed, or nil.
func (s *Store) Err() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.err
}

// Of gives a job's results by machine, the newest version and run first.
func (s *Store) Of(j Job) map[identity.NodeID][]*Entry {
	defer s.reading()()
	if r := s.jobs[j]; r != nil {
		return maps.Clone(r.byNode)
	}
	return nil
}

// On gives those of one machine.
func (s *Store) On(j Job, node identity.NodeID) []*Entry {
	defer s.reading()()
	if r := s.jobs[j]; r != nil {
		return r.byNode[node]
	}
	return nil
}

// Pollers are those that have had results of a job for devices without an agent.
func (s *Store) Pollers(j Job) []identity.NodeID {
	defer s.reading()()
	if r := s.jobs[j]; r != nil {
		return slices.Collect(maps.Keys(r.pollers))
	}
	return nil
}

// Revision is a number that changes whenever a job gets a result.
func (s *Store) Revision(j Job) uint64 {
	defer s.reading()()
	if r := s.jobs[j]; r != nil {
		return r.sequence
	}
	return 0
}

// Direct gives the direct jobs, each with the time that it was signed at.
func (s *Store) Direct() map[Job]int64 {
	defer s.reading()()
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
	defer s.reading()()
	for j, r := range s.jobs {
		if !j.Direct() && r.sequence >= uint64(max(t.UnixMicro(), 0)) { // sequence numbers follow the clock
			ids = append(ids, j.ID)
		}
	}
	return ids
}

// Touched lists the stored jobs whose results have changed after a sequence number,
// some of them twice. It gives the number to ask after next, and a channel that is
// closed at the next change.
func (s *Store) Touched(after uint64) (ids []job.ID, next uint64, changed <-chan struct{}) {
	defer s.reading()()
	for _, e := range s.after(after) {
		if !e.of.Direct() {
			ids = append(ids, e.Job)
		}
	}
	return slices.Compact(ids), s.sequence, s.changed
}

func (s *Store) after(sequence uint64) []*Entry {
	i, _ := slices.BinarySearchFunc(s.order, sequence+1, func(e *Entry, n uint64) int { return cmp.Compare(e.sequence, n) })
	return s.order[i:]
}

// Read gives the result that an entry stands for, or the one that has replaced it.
func (s *Store) Read(e *Entry) (*jobv1.Result, error) {
	defer s.reading()()
	if e = s.find(e.of.Job, e.Key); e == nil {
		return nil, os.ErrNotExist
	}
	f, err := os.Open(s.cfg.File)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	stored, err := readAt(f, e)
	return stored.GetResult(), err
}

func (s *Store) find(j Job, k Key) *Entry {
	if r := s.jobs[j]; r != nil {
		for _, e := range r.byNode[k.Node] {
			if e.Key == k {
				return e
			}
		}
	}
	return nil
}

// Note is what the leader has found out about a run of a stored job.
type Note struct {
	Key
	// Seen is the entry that it went by, or nil.
	Seen    *Entry
	Result  *jobv1.Result
	Finding jobv1.Finding
}

// Note stores those notes whose runs have not changed since they were seen.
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
			stored.Lane = n.Seen.lane
			stored.Step = n.Seen.step + 1
		}
		if in, ok := admit(stored, n.Node); ok {
			in.noted = true
			in.seen = n.Seen
			all = append(all, in)
		}
	}
	return s.put(all, nil)
}

// put stores what is news among all, and then the cursor, which may be nil.
func (s *Store) put(all []incoming, cursor *jobv1.ResultCursor) error {
	s.loaded.Do(s.load)
	s.mu.Lock()
	f, err := s.write(all, cursor)
	s.err = err
	full := s.end > s.endLimit || s.weight > s.weightLimit
	s.mu.Unlock()
	if f != nil {
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil && full {
		err = s.compact(false)
	}
	return err
}

// write gives the file if it has opened it, for the caller to sync and close.
func (s *Store) write(all []incoming, cursor *jobv1.ResultCursor) (*os.File, error) {
	all = slices.DeleteFunc(all, func(in incoming) bool { return !s.news(in) })
	if len(all) == 0 && cursor == nil {
		return nil, nil
	}
	var frames []byte
	for _, in := range all {
		// By the clock, so that a store that was lost or restored repeats no number.
		s.sequence = max(s.sequence+1, uint64(time.Now().UnixMicro()))
		in.stored.Sequence = s.sequence
		in.entry.sequence = s.sequence
		frames = in.entry.place(frames, s.end, in.stored)
	}
	if cursor != nil {
		frames = appendFrame(frames, &jobv1.ResultRecord{What: &jobv1.ResultRecord_Cursor{Cursor: cursor}})
	}
	f, err := s.extend(frames)
	if err != nil {
		return f, err
	}
	for _, in := range all {
		s.index(in)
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

// news tells whether a result replaces what is held, and would be kept.
func (s *Store) news(in incoming) bool {
	e, held := in.entry, s.find(in.job, in.entry.Key)
	switch {
	case in.noted && held != in.seen:
		return false
	case held != nil:
		return cmp.Or(cmp.Compare(e.lane, held.lane), cmp.Compare(e.step, held.step), cmp.Compare(e.State, held.State)) > 0
	case s.jobs[in.job] == nil:
		return true
	}
	kept, _ := trim(s.insert(s.jobs[in.job].byNode[e.Node], e))
	return slices.Contains(kept, e)
}

func (s *Store) index(in incoming) {
	e := in.entry
	r := s.jobs[in.job]
	if r == nil {
		r = &runs{Job: in.job, created: in.created, pollers: map[identity.NodeID]bool{}, byNode: map[identity.NodeID][]*Entry{}}
		s.jobs[in.job] = r
	}
	if e.Polled != nil {
		r.pollers[job.PollerOf(e.Polled)] = true
	}
	list := r.byNode[e.Node]
	if held := s.find(in.job, e.Key); held != nil {
		s.drop(held)
	}
	e.of = r
	s.order = append(s.order, e)
	s.weight += e.weight()
	kept, dropped := trim(s.insert(list, e))
	r.byNode[e.Node], r.sequence = kept, e.sequence
	if dropped != nil {
		s.drop(dropped)
	}
}

func (s *Store) drop(e *Entry) {
	e.gone = true
	s.weight -= e.weight()
}

// weight is an entry's share of the file without its bulk, or of memory if that is more.
func (e *Entry) weight() int64 { return max(int64(e.size-e.bulk), 512) }

// insert gives a new list with e in its place.
func (s *Store) insert(list []*Entry, e *Entry) []*Entry {
	if i := slices.IndexFunc(list, func(held *Entry) bool { return held.Key == e.Key }); i >= 0 {
		list = slices.Concat(list[:i], list[i+1:])
	}

	future := s.cfg.Clock.Latest().Add(5 * time.Minute).UnixMilli()
	i := slices.IndexFunc(list, func(held *Entry) bool { return e.isNewerThan(held, future) })
	if i < 0 {
		i = len(list)
	}
	return slices.Concat(list[:i], []*Entry{e}, list[i:])
}

// isNewerThan orders the runs of one machine. Their numbers come from a clock, and those of a clock
// that was ahead must not stay the newest. Times after future are from such a clock too.
func (e *Entry) isNewerThan(other *Entry, future int64) bool {
	switch {
	case e.Version != other.Version:
		return e.Version > other.Version
	case e.Run == 0 || other.Run == 0:
		return e.Run > other.Run
	case (e.Time > future) != (other.Time > future):
		return other.Time > future
	case e.wasReportedAfter(other):
		return true
	case other.wasReportedAfter(e):
		return false
	}
	return e.Run > other.Run
}

// wasReportedAfter needs both the machine's count and the controller's clock to say so.
func (e *Entry) wasReportedAfter(other *Entry) bool {
	return other.lane != 0 && e.lane > other.lane && e.Time >= other.Time
}

// trim drops the oldest run that can be spared from a list that has one too many. Run 0
// of the newest version stays: it says that the machine has the job.
func trim(list []*Entry) (kept []*Entry, dropped *Entry) {
	if len(list) <= MaxRuns {
		return list, nil
	}
	for i := len(list) - 1; i >= MaxRuns-1; i-- {
		e := list[i]
		if (e.Run != 0 || e.Version != list[0].Version) && (!e.changes || len(list) > MaxEvidence) {
			return slices.Delete(list, i, i+1), e
		}
	}
	return list, nil
}
