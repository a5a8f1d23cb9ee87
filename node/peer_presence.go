package node

import (
	"slices"
	"sync"
	"time"

	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/plan"
)

// Picture returns the presence of every peer, sorted by ID. In a large mesh it comes from the
// controllers, and from gossip for this machine's pool while no controller responds. A zero Since
// means that the presence is unknown. Callers share the result, and must not change it.
func (g *gossiper) Picture() []gossip.Member {
	gossiped := g.pool.Picture()
	if c := g.node.controller; c != nil {
		markUnknownSince(gossiped, c.heartbeats.Load().Since())
	}

	p := g.node.plan.Load()
	if p == nil || p.Pool == nil {
		return gossiped
	}
	return g.picture.current(pictureSources{plan: p, stranded: g.stranded.Load(), table: g.node.presence}, gossiped)
}

// markUnknownSince marks as unknown the peers that have fallen silent since this controller became
// overloaded. The zero time means that it is not overloaded.
func markUnknownSince(gossiped []gossip.Member, overloaded time.Time) {
	if overloaded.IsZero() {
		return
	}

	for i, m := range gossiped {
		if !m.Online && !m.Asleep() && m.Since.After(overloaded) {
			gossiped[i].Since = time.Time{}
		}
	}
}

// pictureSources is what the picture of a large mesh is made from, apart from gossip.
type pictureSources struct {
	plan     *plan.Plan
	stranded bool
	table    *heartbeat.Table
}

// pictureCache keeps the picture of a large mesh until one of its sources changes. A controller
// reads it every second, and once more for each machine that does not answer a call.
type pictureCache struct {
	mu       sync.Mutex
	sources  pictureSources
	gossiped []gossip.Member
	// tableChanged is the result of the table's Watch, which is another channel after each change.
	tableChanged <-chan struct{}
	picture      []gossip.Member
}

func (c *pictureCache) current(sources pictureSources, gossiped []gossip.Member) []gossip.Member {
	c.mu.Lock()
	defer c.mu.Unlock()

	tableChanged := sources.table.Watch()
	if sources == c.sources && tableChanged == c.tableChanged && slices.Equal(gossiped, c.gossiped) {
		return c.picture
	}

	c.sources = sources
	c.tableChanged = tableChanged
	c.gossiped = gossiped
	c.picture = sources.mergeWith(gossiped)
	return c.picture
}

func (s pictureSources) mergeWith(gossiped []gossip.Member) []gossip.Member {
	out := make([]gossip.Member, len(s.plan.Mesh.Peers))
	for i, peer := range s.plan.Mesh.Peers {
		n, isGossipPeer := slices.BinarySearchFunc(gossiped, peer.ID, func(m gossip.Member, id identity.NodeID) int { return mesh.ByID(m.ID, id) })
		if s.stranded && isGossipPeer && !gossiped[n].Since.IsZero() {
			out[i] = gossiped[n]
		} else {
			out[i] = s.table.Get(peer.ID).Member(peer.ID)
		}
	}
	return out
}
