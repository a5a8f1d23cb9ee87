package auditqueue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/mesh/identity"
)

const (
	// MaxWaiting is how many notes wait for a controller; 2,048 fill 1 MB.
	MaxWaiting = 2048
	// maxOpen bounds the sessions remembered as open: more than a device serves.
	maxOpen = 512
	// bounded are refusals, and what happens within sessions, each noted one by
	// one up to that many a minute; the rest is counted. Neither may push out
	// what opened and what ended.
	bounded = 30
)

// Storage keeps one file's bytes, replaced whole. Load gives nil without an
// error where there is none; old tells that it is an older generation.
type Storage interface {
	Load() (data []byte, old bool, err error)
	Store(data []byte) error
}

// Config of a Queue; all fields but Now are needed.
type Config struct {
	Key     identity.NodeKey
	Mesh    identity.MeshID
	Storage Storage
	Log     *slog.Logger
	// Now is the clock; nil is time.Now.
	Now func() time.Time
}

// Event is what the device tells of a session.
type Event struct {
	Kind       warrenv1.NoteKind
	Session    [16]byte
	Technician []byte
	From       identity.NodeID
	Verb       string
	OSUser     string
	Reason     string
	Cause      string
	Time       time.Time
	// Routine marks a run of a job that the audit log need not retain.
	Routine bool
}

// Queue is a device's audit queue.
type Queue struct {
	cfg Config

	mu      sync.Mutex
	chain   audit.Chain
	waiting []*warrenv1.Statement
	saved   uint64 // the newest note of the chain that is on disk
	dropped uint64
	open    []*warrenv1.Note
	unnoted uint64
	since   time.Time // of the minute that counts are of
	counts  map[warrenv1.NoteKind]int
	dirty   bool
	wake    chan struct{} // something to save
	changed chan struct{} // closed when something was saved
}

// Open reads the audit queue. A damaged one is no reason to stop: another chain
// begins, and the log shows it.
func Open(cfg Config) *Queue {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	q := &Queue{cfg: cfg, wake: make(chan struct{}, 1), changed: make(chan struct{})}
	data, old, err := cfg.Storage.Load()
	if err == nil && len(data) > 0 {
		err = q.read(data)
	}
	switch {
	case err != nil:
		cfg.Log.Error("queue of session notes is lost; another one begins", "err", err)
	case old:
		cfg.Log.Error("newest notes of sessions are lost; another chain of notes begins")
		q.begin(q.chain.Number)
	}
	if !old {
		q.saved = q.chain.Sequence
	}
	for _, n := range q.open {
		q.note(&warrenv1.Note{
			Kind: warrenv1.NoteKind_NOTE_KIND_ENDED, Session: n.GetSession(), Technician: n.GetTechnician(), From: n.GetFrom(),
			Verb: n.GetVerb(), OsUser: n.GetOsUser(), Reason: n.GetReason(), Cause: "the node of the device ended",
			Time: cfg.Now().UnixMilli(),
		})
	}
	q.open = nil
	return q
}

func (q *Queue) read(data []byte) error {
	var m warrenv1.Notebook
	if err := proto.Unmarshal(data, &m); err != nil {
		return fmt.Errorf("decode: %w", err)
	}
	if len(m.GetWaiting()) > MaxWaiting || len(m.GetOpen()) > maxOpen {
		return fmt.Errorf("%d notes and %d sessions", len(m.GetWaiting()), len(m.GetOpen()))
	}
	c := m.GetChain()
	var chain audit.Chain
	for _, s := range m.GetWaiting() {
		n, err := audit.OpenNote(s, q.cfg.Mesh)
		if err != nil {
			return err
		}
		if n.Device != q.cfg.Key.ID() {
			return errors.New("of another device")
		}
		next, _, missing, _, err := chain.Next(n)
		if err == nil && chain.Number != 0 && (missing != 0 || next.Number != chain.Number) {
			err = errors.New("a note is missing")
		}
		if err != nil {
			return err
		}
		chain = next
	}
	q.chain = audit.Chain{Number: c.GetChain(), Sequence: c.GetSequence()}
	copy(q.chain.Head[:], c.GetHead())
	if len(m.GetWaiting()) > 0 && (chain.Number != q.chain.Number || chain.Sequence != q.chain.Sequence || chain.Head != q.chain.Head) {
		return errors.New("the newest note is not the chain's")
	}
	q.waiting = m.GetWaiting()
	q.dropped = m.GetDropped()
	q.open = m.GetOpen()
	return nil
}

// begin starts another chain above a number, and signs what waits anew into
// it. Nothing of it is on disk yet.
func (q *Queue) begin(above uint64) {
	old := q.waiting
	q.chain = audit.Chain{Number: max(above+1, uint64(max(0, q.cfg.Now().UnixMilli())))}
	q.waiting = nil
	q.saved = 0
	for _, s := range old {
		var n warrenv1.Note
		if err := proto.Unmarshal(s.GetPayload(), &n); err == nil {
			q.note(&n)
		}
	}
}

// note signs the next note of the chain, q.mu held (or nobody else there yet).
func (q *Queue) note(n *warrenv1.Note) {
	if q.chain.Number == 0 {
		q.begin(0)
	}
	n.Mesh = q.cfg.Mesh[:]
	n.Chain = q.chain.Number
	n.Sequence = q.chain.Sequence + 1
	n.Previous = nil
	if q.chain.Sequence > 0 {
		n.Previous = slices.Clone(q.chain.Head[:])
	}
	s, err := audit.SignNote(n, q.cfg.Key)
	if err != nil {
		q.cfg.Log.Error("note of a session was not made", "err", err)
		return
	}
	q.chain.Sequence, q.chain.Head = n.GetSequence(), identity.HashOf(s)
	q.waiting = append(q.waiting, s)
	if len(q.waiting) > MaxWaiting {
		q.waiting = q.waiting[1:]
		q.dropped++
		q.cfg.Log.Error("oldest note of a session was dropped: no controller took it", "dropped", q.dropped)
	}
	q.touch()
}

func (q *Queue) touch() {
	q.dirty = true
	q.wakeUp()
}

func (q *Queue) wakeUp() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Add notes an event.
func (q *Queue) Add(e Event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.tooMany(e) {
		q.unnoted++
		return
	}
	e.Session = audit.MarkSession(e.Session, e.Verb, e.Routine)
	n := &warrenv1.Note{
		Kind: e.Kind, Session: e.Session[:], Technician: e.Technician, From: e.From[:], Verb: e.Verb, OsUser: e.OSUser,
		Reason: e.Reason, Cause: e.Cause, Time: max(0, e.Time.UnixMilli()), Unnoted: q.unnoted,
	}
	q.unnoted = 0
	ended := func(o *warrenv1.Note) bool { return string(o.GetSession()) == string(e.Session[:]) }
	switch e.Kind {
	case warrenv1.NoteKind_NOTE_KIND_OPENED:
		if len(q.open) < maxOpen {
			q.open = append(q.open, n)
		}
	case warrenv1.NoteKind_NOTE_KIND_ENDED:
		q.open = slices.DeleteFunc(q.open, ended)
	default:
	}
	q.note(n)
}

// tooMany counts what is bounded.
func (q *Queue) tooMany(e Event) bool {
	if e.Kind != warrenv1.NoteKind_NOTE_KIND_REFUSED && e.Kind != warrenv1.NoteKind_NOTE_KIND_NOTED {
		return false
	}
	if runs, _ := audit.ParseRepeats(e.Cause); e.Routine && runs > 0 { // all jobs note their counts at midnight
		return false
	}
	if age := e.Time.Sub(q.since); age < 0 || age >= time.Minute {
		q.since = e.Time
		q.counts = map[warrenv1.NoteKind]int{}
	}
	q.counts[e.Kind]++
	return q.counts[e.Kind] > bounded
}

// retry is how long Run waits for a disk that took nothing.
const retry = 5 * time.Second

// Run writes to disk what is new until ctx ends; where the disk takes nothing
// it says so and goes on trying. Save once more when nobody adds any longer.
func (q *Queue) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		}
		if err := q.Save(); err != nil {
			q.cfg.Log.Error("notes of sessions are not on disk", "err", err)
			select {
			case <-ctx.Done():
				return
			case <-time.After(retry):
			}
			q.wakeUp()
		}
	}
}

// Save writes to disk what is new. One at a time.
func (q *Queue) Save() error {
	q.mu.Lock()
	if !q.dirty {
		q.mu.Unlock()
		return nil
	}
	q.dirty = false
	chain, device := q.chain, q.cfg.Key.ID()
	m := &warrenv1.Notebook{
		Chain: &warrenv1.NoteChain{
			Device: device[:], Chain: chain.Number, Sequence: chain.Sequence, Head: chain.Head[:],
		},
		Waiting: slices.Clone(q.waiting), Dropped: q.dropped, Open: slices.Clone(q.open),
	}
	q.mu.Unlock()
	data, err := proto.Marshal(m)
	if err == nil {
		err = q.cfg.Storage.Store(data)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if err != nil {
		q.dirty = true
		return fmt.Errorf("store the audit queue: %w", err)
	}
	if q.chain.Number == chain.Number {
		q.saved = chain.Sequence
	}
	close(q.changed)
	q.changed = make(chan struct{})
	return nil
}

// first is the number of the oldest note that waits, q.mu held.
func (q *Queue) first() uint64 {
	return q.chain.Sequence + 1 - uint64(len(q.waiting)) // at most MaxWaiting
}

// Waiting gives the oldest notes that wait and are on disk, at most
// audit.MaxNotes.
func (q *Queue) Waiting() []*warrenv1.Statement {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := q.first()
	if q.saved < first {
		return nil
	}
	count := min(q.saved-first+1, audit.MaxNotes)
	return slices.Clone(q.waiting[:count])
}

// Done drops what waits up to and including a note: the log has it.
func (q *Queue) Done(n audit.Note) {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := q.first()
	if n.Chain != q.chain.Number || n.Sequence < first || n.Sequence > q.chain.Sequence {
		return
	}
	q.waiting = slices.Clone(q.waiting[n.Sequence-first+1:])
	q.touch()
}

// Anew begins another chain, above the number that the log knows for this
// device: the log has notes that this audit queue does not know of.
func (q *Queue) Anew(known uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.cfg.Log.Error("notes of sessions do not continue those in the log; another chain begins")
	q.begin(max(known, q.chain.Number))
	q.touch()
}

// Dropped counts the notes that no controller took before there were too many.
func (q *Queue) Dropped() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dropped
}

// Watch is closed when something new is on disk.
func (q *Queue) Watch() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.changed
}

// Len is how many notes wait for a controller.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting)
}
