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
	// MaxWaiting is the maximum number of notes that wait for a controller; 2,048 take 1 MB.
	MaxWaiting = 2048
	// maxOpen limits the sessions that are tracked as open. It is more than a device serves.
	maxOpen = 512
	// maxPerMinute limits the notes of refusals, and separately the notes of events within
	// sessions. Further events are only counted, so that they cannot push the notes of opened and
	// ended sessions out of the queue.
	maxPerMinute = 30
)

// Storage holds one file, which Store replaces as a whole. Load returns nil without an error if
// there is no file; old reports that data is from an older generation of the file.
type Storage interface {
	Load() (data []byte, old bool, err error)
	Store(data []byte) error
}

// Config configures a Queue. All fields but Now are required.
type Config struct {
	Key     identity.NodeKey
	Mesh    identity.MeshID
	Storage Storage
	Log     *slog.Logger
	// Now is the clock; nil is time.Now.
	Now func() time.Time
}

// Event is a session event that the device reports to the audit log.
type Event struct {
	Kind       warrenv1.NoteKind
	Session    [16]byte
	Technician []byte          // the public key of the person, if any
	From       identity.NodeID // the machine that asked for the session
	Verb       string          // the kind of session, such as "shell"
	OSUser     string
	Reason     string
	Cause      string
	Time       time.Time
	// Customer is the code of the customer whom the event concerns, where that need not be the
	// customer of this machine.
	Customer string
	// Routine marks a run of a job that the audit log need not retain.
	Routine bool
}

// Queue holds a device's notes (signed, hash-chained session events) until a controller has put
// them into the audit log. Add signs a note, Run saves it, Waiting hands it out for sending, and
// Done removes it. A device that has lost its place in its chain starts another chain with a higher
// number.
type Queue struct {
	cfg Config

	mu            sync.Mutex
	chain         audit.Chain // the chain's number, and the position and hash of its newest note
	waiting       []*warrenv1.Statement
	savedSequence uint64           // sequence number of the newest note that is on disk
	dropped       uint64           // notes lost because the queue was full
	openSessions  []*warrenv1.Note // the opening notes of the sessions that have not ended
	skipped       uint64           // events skipped by the rate limit since the last note
	windowStart   time.Time        // start of the minute that counts covers
	counts        map[warrenv1.NoteKind]int
	dirty         bool
	wake          chan struct{} // tells Run that there is something to save
	changed       chan struct{} // closed after each successful save
}

// Open loads the queue from storage, and notes the sessions that were still open as ended. If the
// file is damaged, a new chain begins, which the audit log shows.
func Open(cfg Config) *Queue {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}

	q := &Queue{cfg: cfg, wake: make(chan struct{}, 1), changed: make(chan struct{})}
	data, rolledBack, err := cfg.Storage.Load()
	if err == nil && len(data) > 0 {
		err = q.restore(data)
	}
	switch {
	case err != nil:
		cfg.Log.Error("queue of session notes is lost; another one begins", "err", err)
	case rolledBack:
		cfg.Log.Error("newest notes of sessions are lost; another chain of notes begins")
		q.startChain(q.chain.Number)
	}
	if !rolledBack {
		q.savedSequence = q.chain.Sequence
	}

	for _, n := range q.openSessions {
		q.appendNote(&warrenv1.Note{
			Kind: warrenv1.NoteKind_NOTE_KIND_ENDED, Session: n.GetSession(), Technician: n.GetTechnician(), From: n.GetFrom(),
			Verb: n.GetVerb(), OsUser: n.GetOsUser(), Reason: n.GetReason(), Cause: "the node of the device ended",
			Time: cfg.Now().UnixMilli(),
		})
	}
	q.openSessions = nil
	return q
}

// restore verifies a stored queue and loads it into q.
func (q *Queue) restore(data []byte) error {
	var stored warrenv1.Notebook
	if err := proto.Unmarshal(data, &stored); err != nil {
		return fmt.Errorf("decode: %w", err)
	}
	if len(stored.GetWaiting()) > MaxWaiting || len(stored.GetOpen()) > maxOpen {
		return fmt.Errorf("%d notes and %d sessions", len(stored.GetWaiting()), len(stored.GetOpen()))
	}

	// The waiting notes must be this device's, without a gap, and end at the stored head.
	storedChain := stored.GetChain()
	var chain audit.Chain
	for _, s := range stored.GetWaiting() {
		n, err := audit.OpenNote(s, q.cfg.Mesh)
		if err != nil {
			return err
		}
		if n.Device != q.cfg.Key.ID() {
			return errors.New("of another device")
		}

		next, _, missing, _, err := chain.Next(n)
		hasGap := missing != 0 || next.Number != chain.Number
		if err == nil && chain.Number != 0 && hasGap {
			err = errors.New("a note is missing")
		}
		if err != nil {
			return err
		}
		chain = next
	}

	q.chain = audit.Chain{Number: storedChain.GetChain(), Sequence: storedChain.GetSequence()}
	copy(q.chain.Head[:], storedChain.GetHead())
	endsAtHead := chain.Number == q.chain.Number && chain.Sequence == q.chain.Sequence && chain.Head == q.chain.Head
	if len(stored.GetWaiting()) > 0 && !endsAtHead {
		return errors.New("the newest note is not the chain's")
	}

	q.waiting = stored.GetWaiting()
	q.dropped = stored.GetDropped()
	q.openSessions = stored.GetOpen()
	return nil
}

// startChain starts a new chain whose number is higher than above, and signs the waiting notes
// again as part of it. It does not write them to disk. The number is at least the current time, so
// that it also exceeds the number of a chain whose file was lost.
func (q *Queue) startChain(above uint64) {
	old := q.waiting
	q.chain = audit.Chain{Number: max(above+1, uint64(max(0, q.cfg.Now().UnixMilli())))}
	q.waiting = nil
	q.savedSequence = 0

	for _, s := range old {
		var n warrenv1.Note
		if err := proto.Unmarshal(s.GetPayload(), &n); err == nil {
			q.appendNote(&n)
		}
	}
}

// appendNote signs n as the next note of the chain and queues it. The caller holds q.mu, unless q
// is not shared yet.
func (q *Queue) appendNote(n *warrenv1.Note) {
	if q.chain.Number == 0 {
		q.startChain(0)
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

	q.chain.Sequence = n.GetSequence()
	q.chain.Head = identity.HashOf(s)
	q.waiting = append(q.waiting, s)
	if len(q.waiting) > MaxWaiting {
		q.waiting = q.waiting[1:]
		q.dropped++
		q.cfg.Log.Error("oldest note of a session was dropped: no controller took it", "dropped", q.dropped)
	}
	q.markDirty()
}

func (q *Queue) markDirty() {
	q.dirty = true
	q.wakeUp()
}

func (q *Queue) wakeUp() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Add queues a note of the event. An event over the rate limit is only counted.
func (q *Queue) Add(e Event) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.exceedsRateLimit(e) {
		q.skipped++
		return
	}

	e.Session = audit.MarkSession(e.Session, e.Verb, e.Routine) // encodes Routine in the ID
	n := &warrenv1.Note{
		Kind: e.Kind, Session: e.Session[:], Technician: e.Technician, From: e.From[:], Verb: e.Verb, OsUser: e.OSUser,
		Reason: e.Reason, Cause: audit.MarkCustomer(e.Customer, e.Cause), Time: max(0, e.Time.UnixMilli()), Unnoted: q.skipped,
	}
	q.skipped = 0

	sameSession := func(o *warrenv1.Note) bool { return string(o.GetSession()) == string(e.Session[:]) }
	switch e.Kind {
	case warrenv1.NoteKind_NOTE_KIND_OPENED:
		if len(q.openSessions) < maxOpen {
			q.openSessions = append(q.openSessions, n)
		}
	case warrenv1.NoteKind_NOTE_KIND_ENDED:
		q.openSessions = slices.DeleteFunc(q.openSessions, sameSession)
	default: // other events neither open nor end a session
	}
	q.appendNote(n)
}

// exceedsRateLimit counts e if its kind is rate-limited, and reports whether it is over the limit.
func (q *Queue) exceedsRateLimit(e Event) bool {
	if e.Kind != warrenv1.NoteKind_NOTE_KIND_REFUSED && e.Kind != warrenv1.NoteKind_NOTE_KIND_NOTED {
		return false
	}

	// Summaries of a job's repeated runs are exempt, because all jobs send theirs at midnight.
	if runs, _ := audit.ParseRepeats(e.Cause); e.Routine && runs > 0 {
		return false
	}

	if age := e.Time.Sub(q.windowStart); age < 0 || age >= time.Minute {
		q.windowStart = e.Time
		q.counts = map[warrenv1.NoteKind]int{}
	}
	q.counts[e.Kind]++
	return q.counts[e.Kind] > maxPerMinute
}

// retryDelay is how long Run waits after a failed save.
const retryDelay = 5 * time.Second

// Run saves changes to disk until ctx ends. It logs a failed save and retries. The owner must call
// Save once more after the last Add.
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
			case <-time.After(retryDelay):
			}
			q.wakeUp()
		}
	}
}

// Save writes the queue to disk if it has changed. Calls must not overlap.
func (q *Queue) Save() error {
	q.mu.Lock()
	if !q.dirty {
		q.mu.Unlock()
		return nil
	}

	q.dirty = false
	chain := q.chain
	device := q.cfg.Key.ID()
	m := &warrenv1.Notebook{
		Chain: &warrenv1.NoteChain{
			Device: device[:], Chain: chain.Number, Sequence: chain.Sequence, Head: chain.Head[:],
		},
		Waiting: slices.Clone(q.waiting), Dropped: q.dropped, Open: slices.Clone(q.openSessions),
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

	if q.chain.Number == chain.Number { // no new chain began during the write
		q.savedSequence = chain.Sequence
	}
	close(q.changed)
	q.changed = make(chan struct{})
	return nil
}

// oldestSequence returns the sequence number of the oldest waiting note. The caller holds q.mu.
func (q *Queue) oldestSequence() uint64 {
	return q.chain.Sequence + 1 - uint64(len(q.waiting)) // at most MaxWaiting
}

// Waiting returns the oldest waiting notes that are on disk, at most audit.MaxNotes of them.
func (q *Queue) Waiting() []*warrenv1.Statement {
	q.mu.Lock()
	defer q.mu.Unlock()

	first := q.oldestSequence()
	if q.savedSequence < first {
		return nil
	}
	count := min(q.savedSequence-first+1, audit.MaxNotes)
	return slices.Clone(q.waiting[:count])
}

// Done removes the notes up to and including n, once the audit log contains n.
func (q *Queue) Done(n audit.Note) {
	q.mu.Lock()
	defer q.mu.Unlock()

	first := q.oldestSequence()
	if n.Chain != q.chain.Number || n.Sequence < first || n.Sequence > q.chain.Sequence {
		return
	}
	q.waiting = slices.Clone(q.waiting[n.Sequence-first+1:])
	q.markDirty()
}

// Anew starts a new chain, numbered higher than known, which is this device's chain number in the
// audit log. It is needed when the log has notes that this queue does not know of.
func (q *Queue) Anew(known uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.cfg.Log.Error("notes of sessions do not continue those in the log; another chain begins")
	q.startChain(max(known, q.chain.Number))
	q.markDirty()
}

// Dropped returns how many notes were dropped because the queue was full.
func (q *Queue) Dropped() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.dropped
}

// Watch returns a channel that is closed after the next successful save.
func (q *Queue) Watch() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.changed
}

// Len returns how many notes wait for a controller.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting)
}
