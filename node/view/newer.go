package view

import (
	"bytes"
	"crypto/sha256"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
)

// Whole returns the cache's entire contents as one View, the message in which machines exchange the
// trust log, the policy and facts (members' signed keys and endpoints).
func (c *Cache) Whole() *warrenv1.View {
	v := c.updatesFor(Held{Format: Format}, false)
	v.Facts = c.facts.All()
	return v
}

// Newer returns the updates, without facts, for a machine that has the state h. From format 11 on,
// a long log is sent in parts. Each part but the last has More set, and neither changes nor policy.
func (c *Cache) Newer(h Held) *warrenv1.View { return c.updatesFor(h, h.Format >= command.PoolsSince) }

// Answer returns the response to a peer's request for updates, without facts. A peer that is ahead,
// or has another history, gets only the revocations.
func (c *Cache) Answer(req *warrenv1.NewerRequest) *warrenv1.View {
	peerEntries := req.GetEntries()
	log := c.Now().Log
	v := c.Newer(Held{
		Entries: min(peerEntries, log.Len()), Policy: Hash(req.GetPolicy()),
		Format: req.GetFormat(), Changes: req.GetChanges(), LastChange: Hash(req.GetLastChange()),
	})
	if peerEntries == 0 || peerEntries > log.Len() || !log.Contains(Hash(req.GetHead()), peerEntries-1) {
		v.Entries = nil
		v.FromSequence = peerEntries
		v.Policy = nil
		v.Changes = nil
	}

	// Only a controller may state the revision, the leader and the voters.
	v.Controller = nil
	v.Leader = nil
	v.Voters = nil
	v.Revision = 0
	return v
}

// Request returns the request that asks a peer for updates beyond n.
func (n Now) Request() *warrenv1.NewerRequest {
	id := n.Log.Mesh()
	head := n.Log.Head()
	policy := n.PolicyHash()
	last := n.Log.LastChange()
	return &warrenv1.NewerRequest{
		Mesh: id[:], Entries: n.Log.Len(), Head: head[:], Policy: policy[:],
		Format: Format, Changes: n.Log.Changed(), LastChange: last[:],
	}
}

// First returns the initial View for a joining machine: all of it if from is nil, or else the part
// that begins at that entry. Changes of records are sent later, when the machine follows a
// controller and reports its format.
func (c *Cache) First(from *uint64) *warrenv1.View {
	var h Held
	if from != nil {
		h.Entries = *from
	}

	v := c.updatesFor(h, from != nil)
	switch log := c.Now().Log; {
	case v.GetMore():
	case log != nil && log.Len() > fewEntries:
		v.Facts, _ = c.facts.OfSince(log.Controllers(), 0)
	default:
		v.Facts = c.facts.All()
	}
	return v
}

// fewEntries is the length of the log beyond which a joining machine gets only the controllers'
// facts. It learns of the machines that concern it when it follows a controller.
const fewEntries = 64

func (c *Cache) updatesFor(h Held, inParts bool) *warrenv1.View {
	n := c.Now()
	v := c.viewWithoutLog(n, h)
	if n.Log == nil {
		return v
	}

	if h.Entries <= n.Log.Len() { // otherwise it is ahead or has forked, and gets all entries to compare
		v.FromSequence = h.Entries
	}
	v.Revocations = n.Log.Revocations()
	if !inParts {
		v.Entries = n.Log.Entries(v.GetFromSequence())
	} else {
		v.Entries, v.More = firstPart(n.Log.Stream(v.GetFromSequence()))
		if v.GetMore() {
			v.Policy = nil
			return v
		}
	}

	v.FromChange, v.Changes = h.missingChanges(n.Log)
	return v
}

// viewWithoutLog returns a View with the cluster's status, and with the policy text if h lacks it.
func (c *Cache) viewWithoutLog(n Now, h Held) *warrenv1.View {
	v := &warrenv1.View{Mesh: c.mesh[:], Revision: n.Revision, Controller: n.Controller[:], Leader: n.Leader[:]}
	for _, id := range n.Voters {
		v.Voters = append(v.Voters, bytes.Clone(id[:]))
	}
	if len(n.PolicyText) > 0 && sha256.Sum256(n.PolicyText) != h.Policy {
		v.Policy = n.PolicyText
	}
	return v
}

// Hash cuts or pads the bytes of a request to a hash for Held.
func Hash(b []byte) (h [32]byte) {
	copy(h[:], b)
	return h
}
