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

	// Details is the signer's RestoreDetails, from which the next two fields come, or nil.
	Details *warrenv1.Statement
	// Floor is that of the documents in the older state.
	Floor uint64
	// DiscardsSince is the time of the backup if the signer has given up what is newer, or zero.
	DiscardsSince time.Time
}

// UnixMilli returns the time of the restore, or 0 for the zero value.
func (r Resumption) UnixMilli() int64 { return max(0, r.Time.UnixMilli()) }

// Discards reports whether the signer has given up what was written at that time.
func (r Resumption) Discards(written time.Time) bool {
	return !r.DiscardsSince.IsZero() && !written.Before(r.DiscardsSince) && !written.After(r.Time)
}

// SignDetails signs the RestoreDetails of a statement from SignResumption. discardsSince may be zero.
func SignDetails(resumed *warrenv1.Statement, floor uint64, discardsSince time.Time, key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	hash := identity.HashOf(resumed)
	details := &warrenv1.RestoreDetails{Resumed: hash[:], Floor: floor}
	if !discardsSince.IsZero() {
		details.DiscardsSince = discardsSince.UnixMilli()
	}
	return identity.Sign(identity.TypeRestoreDetails, details, key)
}

// addDetails takes the first of the candidates that r's signer has signed for r.
func (r *Resumption) addDetails(candidates []*warrenv1.Statement) {
	hash := identity.HashOf(r.Statement)
	for _, s := range candidates[:min(len(candidates), maxSigners)] {
		var m warrenv1.RestoreDetails
		signers, err := identity.Open(s, identity.TypeRestoreDetails, &m)
		if err != nil || !signers.Has(r.Signer) || string(m.GetResumed()) != string(hash[:]) {
			continue
		}

		r.Details = s
		r.Floor = m.GetFloor()
		if m.GetDiscardsSince() != 0 {
			r.DiscardsSince = time.UnixMilli(m.GetDiscardsSince())
		}
		return
	}
}

// SignResumption signs a statement that the controller whose key is node has size records left.
func SignResumption(mesh identity.MeshID, node ed25519.PublicKey, size uint64, now time.Time, key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeResumed, &warrenv1.Resumed{Mesh: mesh[:], Node: node, Size: size, Time: now.UnixMilli()}, key)
}

// openResumption verifies that s is a resumption of mesh, and looks for its details. The caller must
// check that its signer is authorised. Errors wrap identity.ErrStatement.
func openResumption(s *warrenv1.Statement, mesh identity.MeshID, details []*warrenv1.Statement) (Resumption, error) {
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

	r := Resumption{
		Node: identity.NodeIDOf(m.GetNode()), Size: m.GetSize(), Time: time.UnixMilli(m.GetTime()), Signer: signers[0], Statement: s,
	}
	r.addDetails(details)
	return r, nil
}

// Resume records a resumption, and reports whether it is new. The error is ErrStranger if maySign
// rejects its signer. The checkpoints that it declares lost are dropped, with their contradictions.
// Of details it keeps the one that belongs to s, also if s is known.
func (w *Witness) Resume(s *warrenv1.Statement, maySign func(ed25519.PublicKey) bool, details ...*warrenv1.Statement) (isNew bool, err error) {
	r, err := openResumption(s, w.mesh, details)
	if err != nil {
		return false, err
	}
	if !maySign(r.Signer) {
		return false, fmt.Errorf("resumed log of node %s: %w", r.Node.Short(), ErrStranger)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	previous, ok := w.resumed[r.Node]
	addsDetails := r.Time.Equal(previous.Time) && r.Details != nil && previous.Details == nil
	outdated := ok && !r.Time.After(previous.Time) && !addsDetails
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

// ResumedStatements returns the statements of Resumed, and the details of those that have some.
func (w *Witness) ResumedStatements() (resumed, details []*warrenv1.Statement) {
	return statementsOf(w.Resumed())
}

func statementsOf(list []Resumption) (resumed, details []*warrenv1.Statement) {
	for _, r := range list {
		resumed = append(resumed, r.Statement)
		if r.Details != nil {
			details = append(details, r.Details)
		}
	}
	return resumed, details
}

func (w *Witness) sortedResumptions() []Resumption {
	return slices.SortedFunc(maps.Values(w.resumed), func(a, b Resumption) int {
		return cmp.Or(a.Time.Compare(b.Time), slices.Compare(a.Node[:], b.Node[:]))
	})
}
