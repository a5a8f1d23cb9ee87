package policy

import (
	"slices"
	"time"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Each machine evaluates the policy over a Directory, a list of the mesh's members. Most members
// are "plain" devices: they run warren, and have no role but "device". Two plain devices matter to
// each other only if an "ip" grant lets one send packets to the other. So a plain device can leave
// most others out, and its Directory does not grow with the mesh.

// Around returns the current members that matter to the machine self: for its peers, the rights on
// it, and what it may see. It also returns when a membership or a grant next begins or ends, or
// zero for never. alsoKeep, unless nil, is called for every current member, and keeps it if it
// returns true. p may be nil.
func (p *Policy) Around(self identity.NodeID, log *trust.Log, now time.Time, alsoKeep func(trust.Device) bool) (Directory, time.Time) {
	local, _ := log.Device(self)
	isRelevant := p.relevanceFilter(local, log)
	keep := func(d trust.Device) bool { return (alsoKeep != nil && alsoKeep(d)) || isRelevant(d) }

	dir, until := filteredMembers(log, now, keep)
	return dir, earlierOf(until, p.NextChange(log, now))
}

// relevanceFilter returns a function that reports whether a machine can matter to local.
func (p *Policy) relevanceFilter(local trust.Device, log *trust.Log) func(trust.Device) bool {
	isPlain := func(d trust.Device) bool {
		isStockClient := d.Client != nil
		return len(d.Roles) == 1 && d.Roles[0] == trust.RoleDevice && !isStockClient
	}
	if _, hasTechnician := log.TechnicianOfNode(local.ID); hasTechnician || !isPlain(local) {
		return func(trust.Device) bool { return true }
	}

	technicianNodes := map[identity.NodeID]bool{}
	for _, t := range log.Technicians() {
		technicianNodes[t.Node] = true
	}

	near := &neighbours{locations: map[[2]string]location{}}
	near.collectSelectors(p, local)
	return func(d trust.Device) bool {
		alwaysMatters := !isPlain(d) || technicianNodes[d.ID] || d.ID == local.ID
		return alwaysMatters || near.has(d)
	}
}

// neighbours matches the plain devices that may share an "ip" grant with one given plain device. It
// can match more devices than Compile would, but never fewer.
type neighbours struct {
	customer  string                 // the code of the given device's customer
	anywhere  []Selector             // these apply across customers
	inside    []Selector             // these do not apply to another customer's devices
	locations map[[2]string]location // caches locationOf, by a record's site and customer
}

// location is a machine's site labels and customer code, as selectors spell them.
type location struct {
	sites []string
	code  string
}

// collectSelectors collects the other end of each "ip" grant that selects local.
func (n *neighbours) collectSelectors(p *Policy, local trust.Device) {
	if p == nil {
		return
	}

	n.customer = n.locationOf(local).code
	for i := range p.Grants {
		g := &p.Grants[i]
		into := &n.anywhere
		if g.IP == nil {
			continue
		}

		// A grant stays inside each customer if it says "within". If the policy separates
		// customers, so does any grant that neither says "across" nor names customers at both ends.
		isBounded := p.hasBoundaries && !g.Across
		if g.Within.isSet() || (isBounded && !g.namesCustomersAtBothEnds()) {
			into = &n.inside
		}

		if n.anySelects(g.Src, local) {
			*into = append(*into, g.Dst...)
		}
		if n.anySelects(g.Dst, local) {
			*into = append(*into, g.Src...)
		}
	}
}

func (g *Grant) namesCustomersAtBothEnds() bool {
	return len(customersIn(g.Src)) != 0 && len(customersIn(g.Dst)) != 0
}

// has reports whether d is a neighbour.
func (n *neighbours) has(d trust.Device) bool {
	if n.anySelects(n.anywhere, d) {
		return true
	}
	return len(n.inside) > 0 && !boundaryBetween(n.customer, n.locationOf(d).code) && n.anySelects(n.inside, d)
}

func (n *neighbours) locationOf(d trust.Device) location {
	at, ok := n.locations[[2]string{d.Site, d.Customer}]
	if !ok {
		at = location{siteLabels(d.Site, d.Customer), identity.CustomerCode(d.Customer)}
		n.locations[[2]string{d.Site, d.Customer}] = at
	}
	return at
}

// anySelects reports whether any selector matches the plain device d, as index.selectTargets would.
// It also serves for sources, since a selector matches no further plain devices as a source.
func (n *neighbours) anySelects(list []Selector, d trust.Device) bool {
	return slices.ContainsFunc(list, func(s Selector) bool {
		switch s.Kind {
		case Everyone:
			return true
		case WithTag:
			return slices.Contains(d.Tags, s.Name)
		case InRole:
			return s.Name == trust.RoleDevice
		case OfCustomer:
			return s.Name == n.locationOf(d).code
		case AtSite:
			return slices.Contains(n.locationOf(d).sites, s.Name)
		case Name:
			return s.Name == d.Name
		case InGroup: // groups hold only technicians
		}
		return false
	})
}

// MemberOf converts a record of the trust log to a Device of a Directory.
func MemberOf(log *trust.Log, d trust.Device) Device {
	return deviceFromRecord(log.Mesh().Prefix(), d, log.IsController(d.ID))
}
