package view

import (
	"bytes"
	"crypto/sha256"

	warrenv1 "warren/api/warren/v1"
)

// This file builds the View messages that bring another machine up to date. A View can carry the
// trust log's entries and revocations, its changes (signed edits of records), the policy text, and
// facts (members' signed keys and endpoints). A Held says how much of these the receiver already
// has.

// Whole returns the cache's entire contents as one View.
func (c *Cache) Whole() *warrenv1.View {
	const inParts = false
	v := c.updatesFor(Held{}, inParts)
	v.Facts = c.facts.All()
	return v
}

// Newer returns the updates that the receiver lacks, without facts. A long log is sent in parts.
// Each part but the last has More set, and neither changes nor policy.
func (c *Cache) Newer(receiver Held) *warrenv1.View {
	const inParts = true
	return c.updatesFor(receiver, inParts)
}

// Answer returns the response to a peer's request for updates, without facts. A peer that is ahead,
// or has another history, gets only the revocations.
func (c *Cache) Answer(req *warrenv1.NewerRequest) *warrenv1.View {
	peerEntries := req.GetEntries()
	log := c.Now().Log
	v := c.Newer(Held{
		Entries: min(peerEntries, log.Len()), Policy: Hash(req.GetPolicy()),
		Changes: req.GetChanges(), LastChange: Hash(req.GetLastChange()),
	})
	peerHasPrefix := peerEntries > 0 && peerEntries <= log.Len() && log.Contains(Hash(req.GetHead()), peerEntries-1)
	if !peerHasPrefix {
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

// Request returns the request that asks a peer for everything newer than the snapshot n.
func (n Now) Request() *warrenv1.NewerRequest {
	id := n.Log.Mesh()
	head := n.Log.Head()
	policy := n.PolicyHash()
	last := n.Log.LastChange()
	changeCount := n.Log.Changed()
	return &warrenv1.NewerRequest{
		Mesh: id[:], Entries: n.Log.Len(), Head: head[:], Policy: policy[:],
		Format: Format, Changes: changeCount, LastChange: last[:],
	}
}

// First returns the part of a joining machine's initial View that begins at the entry from. Changes
// of records are sent later, when the machine follows a controller.
func (c *Cache) First(from uint64) *warrenv1.View {
	v := c.Newer(Held{Entries: from})
	v.Changes = nil
	if v.GetMore() { // the facts come with the last part
		return v
	}

	if log := c.Now().Log; log != nil && log.Len() > fewEntries {
		v.Facts, _ = c.facts.OfSince(log.Controllers(), 0)
	} else {
		v.Facts = c.facts.All()
	}
	return v
}

// fewEntries is the length of the log beyond which a joining machine gets only the controllers'
// facts. It learns of the machines that concern it when it follows a controller.
const fewEntries = 64

// updatesFor returns a View with what the receiver lacks. With inParts, it stops after one part.
func (c *Cache) updatesFor(receiver Held, inParts bool) *warrenv1.View {
	snapshot := c.Now()
	v := c.viewWithoutLog(snapshot, receiver)
	if snapshot.Log == nil {
		return v
	}

	// A receiver with a longer log is ahead or has forked, and gets all entries to compare.
	if receiver.Entries <= snapshot.Log.Len() {
		v.FromSequence = receiver.Entries
	}
	v.Revocations = snapshot.Log.Revocations()
	if !inParts {
		v.Entries = snapshot.Log.Entries(v.GetFromSequence())
	} else {
		v.Entries, v.More = firstPart(snapshot.Log.Stream(v.GetFromSequence()))
		if v.GetMore() {
			v.Policy = nil
			return v
		}
	}

	v.FromChange, v.Changes = receiver.missingChanges(snapshot.Log)
	return v
}

// viewWithoutLog returns a View with the Raft cluster's status, and with the policy text if the
// receiver lacks it.
func (c *Cache) viewWithoutLog(snapshot Now, receiver Held) *warrenv1.View {
	v := &warrenv1.View{Mesh: c.mesh[:], Revision: snapshot.Revision, Controller: snapshot.Controller[:], Leader: snapshot.Leader[:]}
	for _, id := range snapshot.Voters {
		v.Voters = append(v.Voters, bytes.Clone(id[:]))
	}
	if text := snapshot.loggedPolicy(); len(text) > 0 && sha256.Sum256(text) != receiver.Policy {
		v.Policy = text
	}
	return v
}

// Hash cuts or pads the bytes of a request to a hash for Held.
func Hash(b []byte) (hash [32]byte) {
	copy(hash[:], b)
	return hash
}
