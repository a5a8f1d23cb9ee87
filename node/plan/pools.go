package plan

import (
	"slices"
	"sort"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/identity"
)

const (
	// OnePool is the size of the largest mesh in which every machine gossips with all its peers.
	OnePool = 32
	// A site with fewer than tinySite machines has no pool of its own, and a pool of more
	// than largestPool is halved.
	tinySite    = 3
	largestPool = 24
	// A machine with more than mostWanted peers is told of all machines, as a technician's is.
	mostWanted = 512
)

// Pool is a machine's place in the gossip of a large mesh. Its lists are sorted.
type Pool struct {
	// Members are the other machines in its pools. Controllers, gateways, relays and technicians'
	// machines share one pool with those of them that are their peers. Devices and gateways are in
	// a pool of their customer.
	Members []identity.NodeID
	// Only are the members that are peers only because of the pool.
	Only []identity.NodeID
	// Older are the peers whose version knows no pools, and so gossips with all its peers.
	Older []identity.NodeID
	// Unaware are the peers that follow only some machines, and so need an introduction to this one.
	// Technicians' machines and controllers follow all machines, and all machines follow them.
	Unaware []identity.NodeID
	// Wanted are the machines that concern this one, itself included; nil is all.
	Wanted []identity.NodeID
	// Others are the pools that a technician's machine visits, each cut down to its peers.
	Others [][]identity.NodeID
}

// Has tells whether a machine is in the pool, which may be nil.
func (p *Pool) Has(id identity.NodeID) bool {
	return p != nil && mesh.Among(p.Members, id)
}

// Concerns returns p.Wanted, or nil if p is nil.
func (p *Pool) Concerns() []identity.NodeID {
	if p == nil {
		return nil
	}
	return p.Wanted
}

// Covers tells whether a stream that was asked for p brings all that next needs. Either may be nil.
func (p *Pool) Covers(next *Pool) bool {
	if p == nil || next == nil || p.Wanted == nil || next.Wanted == nil {
		return (p == nil) == (next == nil) && (p.Concerns() == nil) == (next.Concerns() == nil)
	}
	return !slices.ContainsFunc(next.Wanted, func(id identity.NodeID) bool { return !mesh.Among(p.Wanted, id) })
}

// pool fills in the pool, unless the mesh is small or a controller's version has no pools.
func (b *builder) pool() {
	older := func(id identity.NodeID) bool { return b.view.Older != nil && id != b.self.ID && b.view.Older(id) }
	if b.census.machines <= OnePool || slices.ContainsFunc(b.view.Log.Controllers(), older) {
		return
	}
	p := &Pool{}
	works := map[identity.NodeID]bool{}
	b.plan.Pool = p
	b.plan.Mesh.Large = true
	for _, t := range b.dir.Technicians {
		works[t.Node] = true
	}
	core := func(id identity.NodeID, roles []string) bool { return works[id] || MayRelay(roles) }
	selfIsCore := core(b.self.ID, b.self.Roles)
	for i := range b.dir.Devices {
		switch d := &b.dir.Devices[i]; {
		case older(d.ID) && b.findPeer(d.ID) != nil:
			p.Older = append(p.Older, d.ID)
		case selfIsCore && core(d.ID, d.Roles) && b.findPeer(d.ID) != nil:
			p.Members = append(p.Members, d.ID)
		}
	}
	for _, pool := range b.pools(works) {
		if mesh.Among(pool, b.self.ID) {
			p.Members = append(p.Members, pool...)
		} else if works[b.self.ID] {
			pool = slices.DeleteFunc(pool, func(id identity.NodeID) bool { return b.findPeer(id) == nil || older(id) })
			p.Others = append(p.Others, pool)
		}
	}
	p.Members = slices.DeleteFunc(mesh.Sorted(p.Members), func(id identity.NodeID) bool { return id == b.self.ID || older(id) })
	p.Older = mesh.Sorted(p.Older)
	b.addMates(p.Members)
	p.Only = slices.DeleteFunc(slices.Clone(p.Members), func(id identity.NodeID) bool {
		return b.findPeer(id) != nil || slices.Contains(b.wants.Limited, id)
	})
	hearsAll := func(id identity.NodeID) bool { return works[id] || b.view.Log.IsController(id) }
	if hearsAll(b.self.ID) || slices.ContainsFunc(b.plan.Mesh.Relays, func(r mesh.Relay) bool { return r.ID == b.self.ID }) {
		return
	}
	peers := slices.Clone(b.plan.Silent)
	for _, peer := range b.plan.Mesh.Peers {
		peers = append(peers, peer.ID)
	}
	if len(peers) <= mostWanted {
		p.Wanted = mesh.Sorted(slices.Concat(peers, p.Members, b.wants.Limited, b.view.Log.Controllers(), []identity.NodeID{b.self.ID}))
	}
	p.Unaware = mesh.Sorted(slices.DeleteFunc(peers, hearsAll))
}

// place is what the machines of a pool have in common. No pool spans two customers, and
// private and unconfirmed machines keep to themselves.
type place struct {
	customer, site       string
	private, unconfirmed bool
}

func placeOf(d trust.Device) place {
	if d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
		return place{customer: d.Customer, private: true}
	}
	return place{customer: d.Customer, site: d.Site, unconfirmed: d.Unconfirmed}
}

// census is what pools need to know of the machines in force, most of which a device's
// Directory lacks.
type census struct {
	machines int
	places   map[place][]identity.NodeID
}

// count gives a function to call for each machine in force. The function adds the machine to the
// census, and reports whether this machine wants it as a limited peer.
func (b *builder) count() func(trust.Device) bool {
	b.census.places = map[place][]identity.NodeID{}
	_, works := b.view.Log.TechnicianOfNode(b.self.ID)
	controllers := b.view.Log.Controllers()
	return func(d trust.Device) bool {
		if d.Client != nil || d.Ended(b.view.Vouched) {
			return false
		}
		b.census.machines++
		if (works || d.Customer == b.self.Customer) && !slices.Contains(controllers, d.ID) {
			at := placeOf(d)
			b.census.places[at] = append(b.census.places[at], d.ID)
		}
		return slices.Contains(b.wants.Limited, d.ID)
	}
}

// addMates puts the pool's members into the Directory, from which limited peers are made.
func (b *builder) addMates(mates []identity.NodeID) {
	for _, id := range mates {
		if d, ok := b.view.Log.Device(id); ok && !b.compiled.Has(id) {
			b.dir.Devices = append(b.dir.Devices, policy.MemberOf(b.view.Log, d))
		}
	}
}

// pools divides the devices and gateways: all of them for a technician's machine, else
// those of this machine's customer.
func (b *builder) pools(works map[identity.NodeID]bool) (out [][]identity.NodeID) {
	places := map[place][]identity.NodeID{}
	for at, ids := range b.census.places {
		ids = slices.DeleteFunc(ids, func(id identity.NodeID) bool { return works[id] })
		if len(ids) > 0 && (works[b.self.ID] || at.customer == b.self.Customer) {
			places[at] = ids
		}
	}
	for at, ids := range places {
		if at.site != "" && len(ids) < tinySite {
			rest := place{customer: at.customer}
			places[rest] = append(places[rest], ids...)
			delete(places, at)
		}
	}
	for _, ids := range places {
		out = halve(out, mesh.Sorted(ids), 0)
	}
	slices.SortFunc(out, func(a, b []identity.NodeID) int { return mesh.ByID(a[0], b[0]) })
	return out
}

// halve splits sorted IDs, which are hashes, by one bit after the other. So a machine that
// comes or goes changes only its own pool, which may split or merge with its other half.
func halve(out [][]identity.NodeID, ids []identity.NodeID, bit int) [][]identity.NodeID {
	switch {
	case len(ids) == 0:
		return out
	case len(ids) <= largestPool:
		return append(out, slices.Clip(ids))
	}
	n := sort.Search(len(ids), func(i int) bool { return ids[i][bit/8]&(0x80>>(bit%8)) != 0 })
	return halve(halve(out, ids[:n], bit+1), ids[n:], bit+1)
}
