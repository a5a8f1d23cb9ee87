package view

import (
	"bytes"
	"crypto/sha256"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
)

// Whole is everything held, as one View.
func (c *Cache) Whole() *warrenv1.View {
	v := c.newer(Held{Format: Format}, false)
	v.Facts = c.facts.All()
	return v
}

// Newer is what a machine lacks that holds h, but for facts. One that reads format 11 gets a
// long log in parts. Each but the last has More set, and neither changes nor the policy.
func (c *Cache) Newer(h Held) *warrenv1.View { return c.newer(h, h.Format >= command.PoolsSince) }

// Answer is what a peer is given that asks with req, but for facts. A peer that is further, or
// holds another history, gets only the revocations.
func (c *Cache) Answer(req *warrenv1.NewerRequest) *warrenv1.View {
	held := req.GetEntries()
	log := c.Now().Log
	v := c.Newer(Held{
		Entries: min(held, log.Len()), Policy: Hash(req.GetPolicy()),
		Format: req.GetFormat(), Changes: req.GetChanges(), LastChange: Hash(req.GetLastChange()),
	})
	if held == 0 || held > log.Len() || !log.Contains(Hash(req.GetHead()), held-1) {
		v.Entries = nil
		v.FromSequence = held
		v.Policy = nil
		v.Changes = nil
	}

	// Which revision that is, who leads and who votes, is no peer's to say.
	v.Controller = nil
	v.Leader = nil
	v.Voters = nil
	v.Revision = 0
	return v
}

// Request asks a peer for what it holds beyond n.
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

// First is what a newcomer starts with: all of it where from is nil, else the part that begins
// with that entry. Changes of records come when it follows, and says what it reads.
func (c *Cache) First(from *uint64) *warrenv1.View {
	var h Held
	if from != nil {
		h.Entries = *from
	}
	v := c.newer(h, from != nil)
	switch log := c.Now().Log; {
	case v.GetMore():
	case log != nil && log.Len() > fewEntries:
		v.Facts, _ = c.facts.OfSince(log.Controllers(), 0)
	default:
		v.Facts = c.facts.All()
	}
	return v
}

// fewEntries is the number of entries beyond which a newcomer is told only where the controllers
// are. It hears of the machines that concern it when it follows one.
const fewEntries = 64

func (c *Cache) newer(h Held, inParts bool) *warrenv1.View {
	n := c.Now()
	v := c.beside(n, h)
	if n.Log == nil {
		return v
	}
	if h.Entries <= n.Log.Len() { // else the other side is ahead or astray: let it compare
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
	v.FromChange, v.Changes = h.lacks(n.Log)
	return v
}

// beside is a View without the log.
func (c *Cache) beside(n Now, h Held) *warrenv1.View {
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
