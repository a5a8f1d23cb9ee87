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

// Resumption is an admin's word that a controller's log went on from an older state:
// what was vouched for beyond Size records until Time is lost, and contradicts nobody.
type Resumption struct {
	Node      identity.NodeID
	Size      uint64
	Time      time.Time
	Signer    ed25519.PublicKey
	Statement *warrenv1.Statement
}

// SignResumption signs that the controller with the key node has size records left.
func SignResumption(mesh identity.MeshID, node ed25519.PublicKey, size uint64, now time.Time, key ed25519.PrivateKey) (*warrenv1.Statement, error) {
	return identity.Sign(identity.TypeResumed, &warrenv1.Resumed{Mesh: mesh[:], Node: node, Size: size, Time: now.UnixMilli()}, key)
}

// openResumption verifies one of mesh. Whether its signer may say so is the caller's
// question. Errors wrap identity.ErrStatement.
func openResumption(s *warrenv1.Statement, mesh identity.MeshID) (Resumption, error) {
	var m warrenv1.Resumed
	signers, err := identity.Open(s, identity.TypeResumed, &m)
	if err != nil {
		return Resumption{}, err
	}
	switch {
	case string(m.GetMesh()) != string(mesh[:]):
		return Resumption{}, fmt.Errorf("resumed log of another mesh: %w", identity.ErrStatement)
	case len(m.GetNode()) != ed25519.PublicKeySize || len(signers) != 1 || m.GetSize() > MaxSize || !validTime(m.GetTime()):
		return Resumption{}, fmt.Errorf("resumed log of size %d, with %d signatures: %w", m.GetSize(), len(signers), identity.ErrStatement)
	}
	return Resumption{
		Node: identity.NodeIDOf(m.GetNode()), Size: m.GetSize(), Time: time.UnixMilli(m.GetTime()), Signer: signers[0], Statement: s,
	}, nil
}

// Resume takes in that a controller resumed an older log, and reports whether it is
// news. may tells who can say so; from others it is ErrStranger. What contradicts
// only checkpoints that are lost is forgotten.
func (w *Witness) Resume(s *warrenv1.Statement, may func(ed25519.PublicKey) bool) (news bool, err error) {
	r, err := openResumption(s, w.mesh)
	if err != nil {
		return false, err
	}
	if !may(r.Signer) {
		return false, fmt.Errorf("resumed log of node %s: %w", r.Node.Short(), ErrStranger)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	held, ok := w.resumed[r.Node]
	if ok && !r.Time.After(held.Time) || !ok && len(w.resumed) >= maxVouchers {
		return false, nil
	}
	w.resumed[r.Node] = r
	w.forgetLost()
	w.stir()
	return true, nil
}

// forgetLost drops the checkpoints that are lost, and their contradictions, w.mu held.
func (w *Witness) forgetLost() {
	w.line = slices.DeleteFunc(w.line, w.lost)
	w.against = slices.DeleteFunc(w.against, func(k Contradiction) bool { return w.lost(k.Held) || w.lost(k.Told) })
	for id, list := range w.heard {
		if w.heard[id] = slices.DeleteFunc(list, w.lost); len(w.heard[id]) == 0 {
			delete(w.heard, id)
		}
	}
}

// misdated tells that c is dated in the future while r is recent. A controller whose clock was once ahead
// keeps dating its checkpoints so, and those from before a restore would otherwise count as later than it.
func (w *Witness) misdated(c Checkpoint, r Resumption) bool {
	if w.Now == nil {
		return false
	}
	const tolerance, recent = time.Hour, 30 * 24 * time.Hour
	latest := w.Now().Add(tolerance)
	return c.Time.After(latest) && r.Time.Before(latest) && latest.Sub(r.Time) < recent
}

// lost tells whether c vouches for records that went with an older log, w.mu held.
func (w *Witness) lost(c Checkpoint) bool {
	for _, r := range w.resumed {
		if c.Size > r.Size && !c.Time.After(r.Time) || w.misdated(c, r) {
			return true
		}
	}
	return false
}

// Resumed are the controllers that resumed an older log, by time.
func (w *Witness) Resumed() []Resumption {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.resumptions()
}

func (w *Witness) resumptions() []Resumption {
	return slices.SortedFunc(maps.Values(w.resumed), func(a, b Resumption) int {
		return cmp.Or(a.Time.Compare(b.Time), slices.Compare(a.Node[:], b.Node[:]))
	})
}
