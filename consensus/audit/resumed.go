package audit

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"maps"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Controllers sign checkpoints: the size and Merkle root of the audit log. Each member's Witness
// collects them, and records a contradiction if two cannot both be true. Restoring a controller
// from a backup would look like such tampering, so an admin has to declare it.

// Resumption is an admin's signed statement that a controller continues its audit log from an
// older state, as after a restore. Checkpoints of more than Size records that were signed up to
// Time cover lost records, and do not count as contradictions.
type Resumption struct {
	Node      identity.NodeID
	Size      uint64
	Time      time.Time
	Signer    ed25519.PublicKey
	Statement *warrenv1.Statement
}

// SignResumption signs a statement that the controller whose key is node has size records left.
func SignResumption(mesh identity.MeshID, node ed25519.PublicKey, size uint64, now time.Time, key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeResumed, &warrenv1.Resumed{Mesh: mesh[:], Node: node, Size: size, Time: now.UnixMilli()}, key)
}

// openResumption verifies that s is a resumption of mesh. The caller must check that its signer is
// authorised. Errors wrap identity.ErrStatement.
func openResumption(s *warrenv1.Statement, mesh identity.MeshID) (Resumption, error) {
	var m warrenv1.Resumed
	signers, err := identity.Open(s, identity.TypeResumed, &m)
	if err != nil {
		return Resumption{}, err
	}

	validFields := len(m.GetNode()) == ed25519.PublicKeySize && m.GetSize() <= MaxSize && validTime(m.GetTime())
	switch {
	case string(m.GetMesh()) != string(mesh[:]):
		return Resumption{}, fmt.Errorf("resumed log of another mesh: %w", identity.ErrStatement)
	case !validFields || len(signers) != 1:
		return Resumption{}, fmt.Errorf("resumed log of size %d, with %d signatures: %w", m.GetSize(), len(signers), identity.ErrStatement)
	}

	return Resumption{
		Node: identity.NodeIDOf(m.GetNode()), Size: m.GetSize(), Time: time.UnixMilli(m.GetTime()), Signer: signers[0], Statement: s,
	}, nil
}

// Resume records a resumption, and reports whether it is new. The error is ErrStranger if maySign
// rejects its signer. The checkpoints that it declares lost are dropped, with their contradictions.
func (w *Witness) Resume(s *warrenv1.Statement, maySign func(ed25519.PublicKey) bool) (isNew bool, err error) {
	r, err := openResumption(s, w.mesh)
	if err != nil {
		return false, err
	}
	if !maySign(r.Signer) {
		return false, fmt.Errorf("resumed log of node %s: %w", r.Node.Short(), ErrStranger)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	previous, ok := w.resumed[r.Node]
	outdated := ok && !r.Time.After(previous.Time)
	full := !ok && len(w.resumed) >= maxSigners
	if outdated || full {
		return false, nil
	}

	w.resumed[r.Node] = r
	w.forgetLost()
	w.notifyWatchers()
	return true, nil
}

// forgetLost drops the lost checkpoints and their contradictions. The caller holds w.mu.
func (w *Witness) forgetLost() {
	w.verified = slices.DeleteFunc(w.verified, w.isLost)
	w.contradictions = slices.DeleteFunc(w.contradictions, func(k Contradiction) bool {
		known, received := k.Held, k.Told
		return w.isLost(known) || w.isLost(received)
	})
	for id, list := range w.received {
		if w.received[id] = slices.DeleteFunc(list, w.isLost); len(w.received[id]) == 0 {
			delete(w.received, id)
		}
	}
}

// isMisdated reports whether c is dated in the future while r is recent. A controller whose clock
// was once ahead keeps dating its checkpoints ahead, so its checkpoints from before a restore would
// otherwise count as later than the restore.
func (w *Witness) isMisdated(c Checkpoint, r Resumption) bool {
	if w.Now == nil {
		return false
	}

	const tolerance, recent = time.Hour, 30 * 24 * time.Hour
	latest := w.Now().Add(tolerance)
	return c.Time.After(latest) && r.Time.Before(latest) && latest.Sub(r.Time) < recent
}

// isLost reports whether c covers records that a resumption declares lost. The caller holds w.mu.
func (w *Witness) isLost(c Checkpoint) bool {
	for _, r := range w.resumed {
		rolledBack := c.Size > r.Size && !c.Time.After(r.Time)
		if rolledBack || w.isMisdated(c, r) {
			return true
		}
	}
	return false
}

// Resumed returns the newest resumption of each controller, sorted by time.
func (w *Witness) Resumed() []Resumption {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sortedResumptions()
}

func (w *Witness) sortedResumptions() []Resumption {
	return slices.SortedFunc(maps.Values(w.resumed), func(a, b Resumption) int {
		return cmp.Or(a.Time.Compare(b.Time), slices.Compare(a.Node[:], b.Node[:]))
	})
}
