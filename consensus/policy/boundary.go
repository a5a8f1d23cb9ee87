package policy

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"warren/mesh/identity"
)

// A service provider's policy can make customers "boundaries": packets then pass between two
// customers only by a grant that says "across" or names both. A grant that says "within" applies
// inside each customer separately. This file enforces both by splitting grants into smaller
// "parts".
//
// Devices and resources (the routes, hosts and exits behind gateways) are numbered by "position".
// Each is in a "zone", the customer that it belongs to as far as packets are concerned. A zone is a
// customer's code, the empty string for no customer, or mixedZone.

// mixedZone is the zone of a stock WireGuard client or a resource behind the gateways of several
// customers, or behind a gateway of a customer other than its own. It exchanges packets with no
// customer, nor with itself.
const mixedZone = "(mixed)"

// assignZones indexes every device and resource by customer, zone and site.
func (x *index) assignZones() {
	type labels struct{ site, customer string }
	type selectorNames struct {
		sites []string
		code  string
	}
	cache := map[labels]selectorNames{}
	namesOf := func(d *Device) selectorNames {
		cached, ok := cache[labels{d.Site, d.Customer}]
		if !ok {
			cached = selectorNames{siteLabels(d.Site, d.Customer), identity.CustomerCode(d.Customer)}
			cache[labels{d.Site, d.Customer}] = cached
		}
		return cached
	}

	x.zone = make([]string, x.size)
	for i := range x.size {
		var names selectorNames
		r := x.resourceAt(i)
		if r == nil {
			names = namesOf(&x.dir.Devices[i])
		} else if r.Site != "" {
			names.sites = []string{r.Site}
		}

		// Anything that does not run warren also takes on the customers of its gateways.
		zone := names.code
		if !x.agents.has(i) {
			for g := range x.gatewaysOf(i) {
				gateway := namesOf(&x.dir.Devices[g])
				if r != nil {
					x.addToSets(x.sites, gateway.sites, i)
				}
				if zone == "" {
					zone = gateway.code
				} else if gateway.code != "" && gateway.code != zone {
					zone = mixedZone
				}
			}
		}

		if names.code == "" && zone != mixedZone {
			names.code = zone
		}
		x.zone[i] = zone
		x.addToSets(x.sites, names.sites, i)
		x.addToSets(x.zones, []string{zone}, i)
		if names.code != "" {
			x.addToSets(x.customers, []string{names.code}, i)
		}
	}

	x.codes = slices.Sorted(maps.Keys(x.customers))
}

// siteLabels returns the names by which "site:" selects a site: its label, and for a customer's
// site also the label without the customer's code.
func siteLabels(site, customer string) []string {
	if site == "" {
		return nil
	}
	return slices.Compact([]string{identity.Label(site), identity.Label(identity.ShortSite(site, customer))})
}

// staffOf returns a customer's staff: the technicians that the policy lists for it, and the
// technicians whose machine belongs to it.
func (x *index) staffOf(p *Policy, code string) bitSet {
	out := newSet(len(x.dir.Technicians))
	for _, s := range p.listedStaff(code) {
		out.addAll(x.selectTechnicians(p, s))
	}

	for t, node := range x.technicianNodes {
		if node >= 0 && x.zone[node] == code {
			out.add(t)
		}
	}
	return out
}

// splitByCustomer splits a grant into parts, in each of which all sources have the rights on all
// destinations. That is one part, unless "within" or boundaries keep customers apart.
func (c *Compiled) splitByCustomer(g compiledGrant, staff func(code string) bitSet) []compiledGrant {
	x := c.index
	// Parts are never written to, so they share their empty sets.
	emptySet := x.setOf()
	empty := g
	empty.technicians = newSet(len(x.dir.Technicians))
	empty.technicianNodes = emptySet
	empty.verbTargets = emptySet
	empty.targets = emptySet
	empty.senders = emptySet
	empty.receivers = emptySet
	empty.unnamedPrivate = emptySet

	var parts []compiledGrant
	addPackets := func(from, to bitSet) {
		if from.overlaps(g.senders) && (to.overlaps(g.receivers) || to.overlaps(g.unnamedPrivate)) {
			part := empty
			part.senders = g.senders.intersect(from)
			part.receivers = g.receivers.intersect(to)
			part.unnamedPrivate = g.unnamedPrivate.intersect(to)
			parts = append(parts, part)
		}
	}

	switch {
	case g.Within.isSet():
		// Each customer gets a part for the verbs (session rights) of its staff, and one for
		// packets.
		persons := x.namedPersons(c.policy, g.Grant)
		for _, code := range c.codesWithin(g.Within) {
			if people := g.technicians.intersect(staff(code)); !people.isEmpty() {
				part := empty
				part.customer = code
				part.technicians = people
				part.technicianNodes = x.nodesOf(people)
				part.targets = g.targets.intersect(x.customers[code])
				part.verbTargets = g.verbTargets.intersect(x.customers[code])
				parts = append(parts, part)
			}
			if g.IP != nil {
				// The customer's machines may send, and so may its named staff from the provider's
				// machines.
				from := x.nodesOf(persons.intersect(staff(code))).intersect(x.zones[""])
				from.addAll(x.zones[code])
				addPackets(from, x.zones[code])
			}
		}
		return parts
	case !c.policy.hasBoundaries || !x.crossesImplicitly(&g): // no boundary cuts this grant
		return []compiledGrant{g}
	}

	// Boundaries restrict neither verbs, nor packets to or from a machine without a customer.
	if g.verbs != 0 {
		verbs := g
		verbs.senders = emptySet
		verbs.receivers = emptySet
		verbs.unnamedPrivate = emptySet
		parts = append(parts, verbs)
	}
	addPackets(g.senders, x.zones[""])
	addPackets(x.zones[""], g.targets.without(x.zones[""]))

	// Other packets stay within their customer, unless the grant names both customers.
	from := customersIn(g.Src)
	namedReceivers := x.setOf()
	for code := range customersIn(g.Dst) {
		namedReceivers.addAll(x.zones[code])
	}
	for _, code := range x.codes {
		to := x.zones[code]
		if from[code] {
			to = slices.Clone(namedReceivers)
			to.addAll(x.zones[code])
		}
		addPackets(x.zones[code], to)
	}
	return parts
}

// namedPersons returns the technicians that a grant's src names as people. For packets, "*" and
// "customer:" name machines instead.
func (x *index) namedPersons(p *Policy, g *Grant) bitSet {
	out := newSet(len(x.dir.Technicians))
	for _, s := range g.Src {
		if s.Kind != Everyone && s.Kind != OfCustomer {
			out.addAll(x.selectTechnicians(p, s))
		}
	}
	return out
}

// codesWithin returns the customer codes that w stands for. "each" means every customer that is
// declared or has a member.
func (c *Compiled) codesWithin(w Within) []string {
	if !w.Each {
		return w.Codes
	}

	codes := slices.Concat(c.index.codes, c.policy.Codes())
	slices.Sort(codes)
	return slices.Compact(codes)
}

func customersIn(list []Selector) map[string]bool {
	out := map[string]bool{}
	for _, s := range list {
		if s.Kind == OfCustomer {
			out[s.Name] = true
		}
	}
	return out
}

// implicitCrossings yields the pairs of zones between which a grant's selectors would let packets
// pass, although the grant neither says "across" nor names both customers.
func (x *index) implicitCrossings(g *compiledGrant) iter.Seq2[string, string] {
	return func(yield func(from, to string) bool) {
		if g.IP == nil || g.Across || g.Within.isSet() {
			return
		}

		src := customersIn(g.Src)
		dst := customersIn(g.Dst)
		receivers := x.zonesOf(g.receivers)
		for _, from := range x.zonesOf(g.senders) {
			for _, to := range receivers {
				isImplicit := boundaryBetween(from, to) && (!src[from] || !dst[to])
				if isImplicit && !yield(from, to) {
					return
				}
			}
		}
	}
}

func (x *index) crossesImplicitly(g *compiledGrant) bool {
	for range x.implicitCrossings(g) {
		return true
	}
	return false
}

// zonesOf returns the zones that contain an element of s, in no order and without the zone "".
func (x *index) zonesOf(s bitSet) (out []string) {
	for zone, positions := range x.zones {
		if zone != "" && positions.overlaps(s) {
			out = append(out, zone)
		}
	}
	return out
}

// boundaryBetween reports whether a customer boundary separates two zones.
func boundaryBetween(a, b string) bool {
	if a == "" || b == "" {
		return false
	}
	return a != b || a == mixedZone
}

// describeOwner returns the end of a sentence that says which customer position i belongs to.
func (x *index) describeOwner(i int) string {
	switch x.zone[i] {
	case "":
		return "belongs to no customer"
	case mixedZone:
		return "is shared by several customers"
	}
	return fmt.Sprintf("belongs to customer:%s", x.zone[i])
}

// Crossing is a grant that lets packets pass between customers without saying so.
type Crossing struct {
	// Grant is the index in Policy.Grants.
	Grant int
	Line  int
	// Customers has the sorted codes of the customers between which packets pass.
	Customers []string
}

// Crossings lists the grants whose packets would be cut if a policy without customer boundaries got
// them. It returns nil if p is nil or already has boundaries.
func (p *Policy) Crossings(dir Directory) []Crossing {
	if p == nil || p.hasBoundaries {
		return nil
	}

	var out []Crossing
	c := Compile(p, dir)
	for i := range c.unsplit {
		g := &c.unsplit[i]
		codes := map[string]bool{}
		for from, to := range c.index.implicitCrossings(g) {
			codes[from] = true
			codes[to] = true
		}
		if len(codes) > 0 && !dir.Clock.Ended(g.Until) {
			delete(codes, mixedZone)
			out = append(out, Crossing{i, g.Line, slices.Sorted(maps.Keys(codes))})
		}
	}
	return out
}
