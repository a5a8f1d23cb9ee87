package audit

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

const (
	// maxVerified is how many verified checkpoints a machine keeps. Beyond that, the older half is
	// thinned out.
	maxVerified = 64
	// maxContradictions is how many contradictions are kept. The first few are evidence enough.
	maxContradictions = 16
	// maxSigners limits the controllers whose checkpoints are kept. maxReceived limits the
	// checkpoints per controller: its newest, and the oldest that are not verified yet.
	maxSigners  = 64
	maxReceived = 8
)

// ErrContradiction means that controllers have signed two different histories of the log.
var ErrContradiction = errors.New("two histories of the audit log")

// ErrStranger means that the signer of a checkpoint is not a controller.
var ErrStranger = errors.New("not a controller")

// Contradiction is two signed checkpoints that cannot both be true. Held was known first. Told was
// received later, so its signer is the suspect.
type Contradiction struct {
	Held, Told Checkpoint
	Why        string
}

// Witness collects the controllers' checkpoints (signed sizes and roots of the audit log) on one
// machine, to detect rewritten history. It keeps a list of verified checkpoints, each proved to
// extend the previous one, and each controller's newest checkpoint. It is safe for concurrent use.
//
// Hear takes in a checkpoint. Due lists the proofs that the caller should fetch from controllers,
// and Settle checks each of them. An admin's Resumption, after a restore from a backup, declares
// some checkpoints lost, and they are then ignored.
type Witness struct {
	// Now is this machine's clock, and is set before the first use. If it is nil, no checkpoint
	// counts as misdated.
	Now func() time.Time

	mesh         identity.MeshID
	isController func(identity.NodeID) bool

	// vouchMu serialises calls of Vouch. Two concurrent calls could sign a shorter log with a later
	// time, which is a contradiction.
	vouchMu sync.Mutex

	mu             sync.Mutex
	verified       []Checkpoint                     // by size, each compared with its neighbours
	received       map[identity.NodeID][]Checkpoint // by time; all but the last still await a proof
	contradictions []Contradiction
	resumed        map[identity.NodeID]Resumption // the newest of each controller
	changed        chan struct{}
}

// NewWitness returns an empty Witness. isController reports whether a node may sign checkpoints. It
// is called from any goroutine and must not call the Witness.
func NewWitness(mesh identity.MeshID, isController func(identity.NodeID) bool) *Witness {
	return &Witness{
		mesh: mesh, isController: isController, received: map[identity.NodeID][]Checkpoint{}, resumed: map[identity.NodeID]Resumption{},
		changed: make(chan struct{}),
	}
}

// Hear records a received checkpoint, and reports whether it is new and should be passed on. A
// contradiction is recorded, and returned as ErrContradiction. Other errors wrap
// identity.ErrStatement or ErrStranger.
func (w *Witness) Hear(s *warrenv1.Statement) (isNew bool, err error) {
	w.mu.Lock()
	known := w.hasStatement(s)
	w.mu.Unlock()
	if known {
		return false, nil
	}

	c, err := OpenCheckpoint(s, w.mesh)
	if err != nil {
		return false, err
	}
	if !w.isController(c.Node) {
		return false, fmt.Errorf("checkpoint of node %s: %w", c.Node.Short(), ErrStranger)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isLost(c) {
		return false, nil
	}

	previous, ok := w.newestOf(c.Node)
	if ok && !c.Time.After(previous.Time) { // not the newest, but it may still be evidence
		return false, w.checkConflicts(c)
	}
	if !ok && len(w.received) >= maxSigners {
		return false, fmt.Errorf("checkpoints of %d controllers: %w", len(w.received), ErrStranger)
	}
	if err := w.checkConflicts(c); err != nil {
		return true, err // the earlier checkpoint stays, as evidence
	}

	w.addReceived(c)
	if len(w.verified) == 0 {
		w.verified = append(w.verified, c) // trust on first use
	}
	w.notifyWatchers()
	return true, nil
}

// hasStatement reports whether w already has s, so that its signature need not be checked again.
func (w *Witness) hasStatement(s *warrenv1.Statement) bool {
	for _, list := range w.received {
		if slices.ContainsFunc(list, func(c Checkpoint) bool { return proto.Equal(c.Statement, s) }) {
			return true
		}
	}
	return slices.ContainsFunc(w.contradictions, func(k Contradiction) bool {
		return proto.Equal(k.Held.Statement, s) || proto.Equal(k.Told.Statement, s)
	})
}

// newestOf returns a controller's newest checkpoint. The caller holds w.mu.
func (w *Witness) newestOf(id identity.NodeID) (Checkpoint, bool) {
	list := w.received[id]
	if len(list) == 0 {
		return Checkpoint{}, false
	}
	return list[len(list)-1], true
}

// addReceived makes c its controller's newest checkpoint. Earlier ones stay until they are
// verified, so that a controller cannot push out evidence against itself. If it signs faster than
// its checkpoints are verified, the checkpoints in the middle are dropped.
func (w *Witness) addReceived(c Checkpoint) {
	list := append(w.received[c.Node], c)
	if len(list) > maxReceived {
		list = slices.Delete(list, maxReceived-1, maxReceived)
	}
	w.received[c.Node] = list
	w.pruneReceived()
}

// pruneReceived drops the received checkpoints that are verified or recorded as contradicting,
// except for each controller's newest.
func (w *Witness) pruneReceived() {
	for id, list := range w.received {
		last := len(list) - 1
		kept := slices.DeleteFunc(slices.Clone(list[:last]), func(c Checkpoint) bool {
			_, isVerified := slices.BinarySearchFunc(w.verified, c.Size, bySize)
			return isVerified || w.isContradicting(c)
		})
		w.received[id] = append(kept, list[last])
	}
}

// checkConflicts looks for the contradictions with c that are evident without a proof.
func (w *Witness) checkConflicts(c Checkpoint) error {
	if known, ok := w.newestOf(c.Node); ok {
		earlier := known
		later := c
		if c.Time.Before(known.Time) {
			earlier = c
			later = known
		}
		if later.Size < earlier.Size {
			return w.addContradiction(known, c, fmt.Sprintf("its log had %d records and later %d", earlier.Size, later.Size))
		}
	}

	for _, known := range w.allCheckpoints() {
		if known.Size == c.Size && known.Root != c.Root {
			return w.addContradiction(known, c, fmt.Sprintf("two logs of %d records differ", c.Size))
		}
	}
	return nil
}

func (w *Witness) allCheckpoints() []Checkpoint {
	out := slices.Clone(w.verified)
	for _, list := range w.received {
		out = append(out, list...)
	}
	return out
}

// addContradiction records a contradiction and returns it as an error. The caller holds w.mu.
func (w *Witness) addContradiction(known, received Checkpoint, reason string) error {
	if !w.isContradicting(received) && len(w.contradictions) < maxContradictions {
		w.contradictions = append(w.contradictions, Contradiction{known, received, reason})
		w.notifyWatchers()
	}
	return fmt.Errorf("%w: node %s: %s", ErrContradiction, received.Node.Short(), reason)
}

// Question is a pair of checkpoints that needs a consistency proof: that the longer log extends the
// shorter. Held is verified and Told is not. Ask the node that signed Told first.
type Question struct{ Held, Told Checkpoint }

// Sizes returns the sizes of the shorter and the longer log.
func (q Question) Sizes() (from, to uint64) {
	return min(q.Held.Size, q.Told.Size), max(q.Held.Size, q.Told.Size)
}

// Due lists the comparisons that need a proof.
func (w *Witness) Due() []Question {
	w.mu.Lock()
	defer w.mu.Unlock()

	var out []Question
	for _, list := range w.received {
		for _, c := range list {
			at, found := slices.BinarySearchFunc(w.verified, c.Size, bySize)
			if found || w.isContradicting(c) {
				continue
			}

			// Compare c with the next shorter verified log, or else with the shortest.
			switch {
			case at > 0:
				out = append(out, Question{w.verified[at-1], c})
			case len(w.verified) > 0:
				out = append(out, Question{w.verified[0], c})
			}
		}
	}

	slices.SortStableFunc(out, func(a, b Question) int { return slices.Compare(a.Told.Node[:], b.Told.Node[:]) })
	return out
}

func (w *Witness) isContradicting(c Checkpoint) bool {
	return slices.ContainsFunc(w.contradictions, func(k Contradiction) bool {
		return k.Told.Node == c.Node && k.Told.Size == c.Size && k.Told.Root == c.Root
	})
}

func bySize(c Checkpoint, size uint64) int {
	switch {
	case c.Size < size:
		return -1
	case c.Size > size:
		return 1
	}
	return 0
}

// Settle checks the proof that the node from sent for q, and accepts q.Told if it is valid. An
// invalid proof is ErrProof. If it comes from the node that signed q.Told, it is recorded as a
// contradiction instead, because that node cannot prove what it signed.
func (w *Witness) Settle(q Question, proof [][]byte, from identity.NodeID) error {
	older := q.Held
	newer := q.Told
	if older.Size > newer.Size {
		older, newer = newer, older
	}
	err := CheckConsistency(older.Size, older.Root, newer.Size, newer.Root, proof)

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isLost(q.Held) || w.isLost(q.Told) { // a resumption has arrived while the proof was fetched
		return nil
	}
	if err != nil {
		if from == q.Told.Node {
			defer w.pruneReceived()
			return w.addContradiction(q.Held, q.Told,
				fmt.Sprintf("the log of %d records does not continue the one of %d", newer.Size, older.Size))
		}
		return err
	}

	w.markVerified(q.Told)
	return nil
}

// Waive accepts q.Told without a proof, when a controller says that it has dropped the hashes, and
// reports whether it did. So that this is no easy way around a proof, the older checkpoint must be
// a day old, and KeepHashes behind the longest log that any controller has signed.
func (w *Witness) Waive(q Question, now time.Time) bool {
	older := q.Held
	if q.Told.Size < older.Size {
		older = q.Told
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	farBehind := slices.ContainsFunc(w.allCheckpoints(), func(c Checkpoint) bool { return c.Size > older.Size+KeepHashes })
	if !farBehind || now.Sub(older.Time).Abs() < 24*time.Hour {
		return false
	}
	w.markVerified(q.Told)
	return true
}

// markVerified adds c to the verified checkpoints. The caller holds w.mu.
func (w *Witness) markVerified(c Checkpoint) {
	if at, found := slices.BinarySearchFunc(w.verified, c.Size, bySize); !found {
		w.verified = slices.Insert(w.verified, at, c)
	}
	w.thinVerified()
	w.pruneReceived()
	w.notifyWatchers()
}

// thinVerified drops every second checkpoint of the older half, if there are too many.
func (w *Witness) thinVerified() {
	if len(w.verified) <= maxVerified {
		return
	}

	kept := w.verified[:0:0]
	for i, c := range w.verified {
		if i >= maxVerified/2 || i%2 == 0 {
			kept = append(kept, c)
		}
	}
	w.verified = kept
}

// All returns every checkpoint, verified or not, including both sides of each contradiction.
func (w *Witness) All() []Checkpoint {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := w.allCheckpoints()
	for _, k := range w.contradictions {
		out = append(out, k.Held, k.Told)
	}
	return out
}

// Line returns the verified checkpoints, sorted by size.
func (w *Witness) Line() []Checkpoint {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.verified)
}

// Newest returns each controller's newest checkpoint, verified or not, sorted by node.
func (w *Witness) Newest() []Checkpoint {
	w.mu.Lock()
	defer w.mu.Unlock()

	out := make([]Checkpoint, 0, len(w.received))
	for id := range w.received {
		c, _ := w.newestOf(id)
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b Checkpoint) int { return slices.Compare(a.Node[:], b.Node[:]) })
	return out
}

// Of returns the newest checkpoint of a controller.
func (w *Witness) Of(id identity.NodeID) (Checkpoint, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.newestOf(id)
}

// Statements returns the checkpoints to pass on to other machines: each controller's newest, and
// both sides of every contradiction.
func (w *Witness) Statements() []*warrenv1.Statement {
	var out []*warrenv1.Statement
	for _, c := range w.Newest() {
		out = append(out, c.Statement)
	}
	for _, k := range w.Contradictions() {
		out = append(out, k.Held.Statement, k.Told.Statement)
	}
	return out
}

// Contradictions returns the recorded contradictions.
func (w *Witness) Contradictions() []Contradiction {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.contradictions)
}

// Watch returns a channel that is closed at the next change.
func (w *Witness) Watch() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changed
}

func (w *Witness) notifyWatchers() {
	close(w.changed)
	w.changed = make(chan struct{})
}

// Vouch signs a checkpoint of this controller's own log, and passes it to Hear. It returns false
// without signing if the log is shorter than in the controller's last checkpoint, as happens while
// the log is replayed after a start. If the log does not extend that checkpoint, it signs nothing
// and returns ErrContradiction.
func (w *Witness) Vouch(l Log, key identity.NodeKey, now time.Time) (bool, error) {
	w.vouchMu.Lock()
	defer w.vouchMu.Unlock()

	w.mu.Lock()
	w.forgetLost() // its own last checkpoint may have turned out to be misdated
	known, ok := w.newestOf(key.ID())
	w.mu.Unlock()

	isBehind := ok && l.Size() < known.Size
	if l.Size() == 0 || isBehind {
		return false, nil
	}
	if ok {
		// The other controllers may have shortened the log while this one was offline.
		if root, err := l.RootAt(known.Size); root != known.Root && !errors.Is(err, ErrDropped) {
			return false, fmt.Errorf("%w: this controller's own, of %d records", ErrContradiction, known.Size)
		}
		// Checkpoints have whole milliseconds, and only a later one replaces the known one.
		if next := known.Time.Add(time.Millisecond); now.Before(next) {
			now = next
		}
	}

	c, err := SignCheckpoint(l, w.mesh, key, now)
	if err != nil {
		return false, err
	}
	return w.Hear(c.Statement)
}
