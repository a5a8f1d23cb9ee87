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

// In a large mesh, a machine gossips only within small groups, called pools, and asks controllers
// for updates about only the machines that concern it. Each machine computes its pools from the
// trust log. The core machines (controllers, gateways, relays and technicians' machines) share one
// pool; devices and gateways are pooled by customer and site. In this file a peer is a machine to
// which there is a tunnel anyway. Other pool members become limited peers: a tunnel, but no rights.

const (
	// OnePool is the size of the largest mesh in which every machine gossips with all its peers.
	OnePool = 32
	// A site with fewer than minSitePool machines has no pool of its own, and a pool of more than
	// largestPool is halved.
	minSitePool = 3
	largestPool = 24
	// A machine with more than maxWanted peers gets updates about all machines, like a technician's
	// machine.
	maxWanted = 512
)

// Pool describes whom a machine gossips with in a large mesh, which is divided into small pools.
// Its lists are sorted.
type Pool struct {
	// Members lists the other machines in this machine's pools. From the core pool it has only
	// this machine's peers.
	Members []identity.NodeID
	// Only lists the members to which there is a tunnel only because of the pool.
	Only []identity.NodeID
	// Unaware lists the peers that get updates about only some machines, so this machine asks the
	// controllers to tell them about it. Technicians' machines and controllers get updates about
	// all machines, and all machines get updates about them.
	Unaware []identity.NodeID
	// Wanted lists the machines that this machine needs updates about, including itself. Nil means
	// all.
	Wanted []identity.NodeID
	// Others lists, on a technician's machine, its peers in each of the other pools. It contacts
	// one member of each to pass on revocations, and while no controller responds.
	Others [][]identity.NodeID
}

// Has reports whether a machine is in the pool, which may be nil.
func (p *Pool) Has(id identity.NodeID) bool {
	return p != nil && mesh.Among(p.Members, id)
}

// Concerns returns the machines that this machine needs updates about, or nil for all.
func (p *Pool) Concerns() []identity.NodeID {
	if p == nil {
		return nil
	}
	return p.Wanted
}

// Covers reports whether the updates that were requested from a controller for p are also right for
// next, so that the subscription can stay. Either may be nil.
func (p *Pool) Covers(next *Pool) bool {
	if p.Concerns() == nil || next.Concerns() == nil {
		sameUseOfPools := (p == nil) == (next == nil)
		bothWantAll := p.Concerns() == nil && next.Concerns() == nil
		return sameUseOfPools && bothWantAll
	}
	return !slices.ContainsFunc(next.Wanted, func(id identity.NodeID) bool { return !mesh.Among(p.Wanted, id) })
}

// addPool fills in the pool, unless the mesh is small.
func (b *builder) addPool() {
	if b.census.machines <= OnePool {
		return
	}

	p := &Pool{}
	hasTechnician := map[identity.NodeID]bool{}
	b.plan.Pool = p
	b.plan.Mesh.Large = true
	for _, t := range b.dir.Technicians {
		hasTechnician[t.Node] = true
	}

	// Add the core pool.
	isCore := func(id identity.NodeID, roles []string) bool { return hasTechnician[id] || MayRelay(roles) }
	selfIsCore := isCore(b.self.ID, b.self.Roles)
	for i := range b.dir.Devices {
		if d := &b.dir.Devices[i]; selfIsCore && isCore(d.ID, d.Roles) && b.findPeer(d.ID) != nil {
			p.Members = append(p.Members, d.ID)
		}
	}

	// Add the pool of this machine's customer and site.
	for _, pool := range b.divideIntoPools(hasTechnician) {
		if mesh.Among(pool, b.self.ID) {
			p.Members = append(p.Members, pool...)
		} else if hasTechnician[b.self.ID] {
			pool = slices.DeleteFunc(pool, func(id identity.NodeID) bool { return b.findPeer(id) == nil })
			p.Others = append(p.Others, pool)
		}
	}

	// Tidy the lists, and find the members that need a tunnel just for gossip.
	p.Members = slices.DeleteFunc(mesh.Sorted(p.Members), func(id identity.NodeID) bool { return id == b.self.ID })
	b.addPoolToDirectory(p.Members)
	p.Only = slices.DeleteFunc(slices.Clone(p.Members), func(id identity.NodeID) bool {
		return b.findPeer(id) != nil || slices.Contains(b.settings.Limited, id)
	})

	b.limitUpdates(p, hasTechnician)
}

// limitUpdates fills in p.Wanted and p.Unaware. They stay nil on technicians' machines, controllers
// and relays, which get updates about all machines.
func (b *builder) limitUpdates(p *Pool, hasTechnician map[identity.NodeID]bool) {
	followsAll := func(id identity.NodeID) bool { return hasTechnician[id] || b.view.Log.IsController(id) }
	if followsAll(b.self.ID) || slices.ContainsFunc(b.plan.Mesh.Relays, func(r mesh.Relay) bool { return r.ID == b.self.ID }) {
		return
	}

	peers := slices.Clone(b.plan.Silent) // future peers, whose keys are not known yet
	for _, peer := range b.plan.Mesh.Peers {
		peers = append(peers, peer.ID)
	}
	if len(peers) <= maxWanted {
		p.Wanted = mesh.Sorted(slices.Concat(peers, p.Members, b.settings.Limited, b.view.Log.Controllers(), []identity.NodeID{b.self.ID}))
	}
	p.Unaware = mesh.Sorted(slices.DeleteFunc(peers, followsAll))
}

// poolKey holds what the machines of a pool have in common. No pool spans two customers, and
// private machines have separate pools. Unconfirmed machines do too, unless their site has too few.
type poolKey struct {
	customer, site string
	private        bool // owned by its user (BYOD)
	unconfirmed    bool // admitted by a long-lived invite link, and not confirmed by a person yet
}

func poolKeyOf(d trust.Device) poolKey {
	if d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD {
		return poolKey{customer: d.Customer, private: true}
	}
	return poolKey{customer: d.Customer, site: d.Site, unconfirmed: d.Unconfirmed}
}

// census counts and groups all current machines for forming pools, since a device's
// policy.Directory lacks most of them.
type census struct {
	machines int
	groups   map[poolKey][]identity.NodeID
}

// censusVisitor returns a function to call for each current machine. The function adds the machine
// to the census, and reports whether this machine wants it as a limited peer.
func (b *builder) censusVisitor() func(trust.Device) bool {
	b.census.groups = map[poolKey][]identity.NodeID{}
	_, hasTechnician := b.view.Log.TechnicianOfNode(b.self.ID)
	controllers := b.view.Log.Controllers()

	return func(d trust.Device) bool {
		isStockClient := d.Client != nil
		membershipEnded := d.Ended(b.view.Vouched) // by the latest time that a controller has signed
		if isStockClient || membershipEnded {
			return false
		}

		b.census.machines++
		if (hasTechnician || d.Customer == b.self.Customer) && !slices.Contains(controllers, d.ID) {
			key := poolKeyOf(d)
			b.census.groups[key] = append(b.census.groups[key], d.ID)
		}
		return slices.Contains(b.settings.Limited, d.ID)
	}
}

// addPoolToDirectory puts the pool's members into the Directory, from which limited peers are made.
func (b *builder) addPoolToDirectory(members []identity.NodeID) {
	for _, id := range members {
		if d, ok := b.view.Log.Device(id); ok && !b.compiled.Has(id) {
			b.dir.Devices = append(b.dir.Devices, policy.MemberOf(b.view.Log, d))
		}
	}
}

// divideIntoPools divides the devices and gateways into pools. A technician's machine gets all
// pools, and any other machine only its customer's.
func (b *builder) divideIntoPools(hasTechnician map[identity.NodeID]bool) (out [][]identity.NodeID) {
	groups := map[poolKey][]identity.NodeID{}
	for key, ids := range b.census.groups {
		ids = slices.DeleteFunc(ids, func(id identity.NodeID) bool { return hasTechnician[id] })
		if len(ids) > 0 && (hasTechnician[b.self.ID] || key.customer == b.self.Customer) {
			groups[key] = ids
		}
	}

	// Merge the sites that are too small into one group for each customer.
	for key, ids := range groups {
		if key.site != "" && len(ids) < minSitePool {
			rest := poolKey{customer: key.customer}
			groups[rest] = append(groups[rest], ids...)
			delete(groups, key)
		}
	}

	for _, ids := range groups {
		out = splitByIDBits(out, mesh.Sorted(ids), 0)
	}
	slices.SortFunc(out, func(a, b []identity.NodeID) int { return mesh.ByID(a[0], b[0]) })
	return out
}

// splitByIDBits appends pools to out, splitting sorted IDs, which are hashes, by one bit after the
// other. A machine that joins or leaves thus changes only its own pool, which may split or merge
// with its other half.
func splitByIDBits(out [][]identity.NodeID, ids []identity.NodeID, bit int) [][]identity.NodeID {
	switch {
	case len(ids) == 0:
		return out
	case len(ids) <= largestPool:
		return append(out, slices.Clip(ids))
	}

	n := sort.Search(len(ids), func(i int) bool { return ids[i][bit/8]&(0x80>>(bit%8)) != 0 })
	return splitByIDBits(splitByIDBits(out, ids[:n], bit+1), ids[n:], bit+1)
}
