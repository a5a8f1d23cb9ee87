package policy

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"warren/mesh/identity"
)

// Each device and resource is in a zone, which is the customer that it belongs to as far as packets
// are concerned. A zone is a customer's code, the empty string for no customer, or mixedZone.

// mixedZone is the zone of a client or resource behind the gateways of several customers, or behind
// a gateway of a customer other than its own. It exchanges packets with no customer, nor with
// itself.
const mixedZone = "(mixed)"

// assignZones indexes every device and resource by customer, zone and site.
func (x *index) assignZones() {
	type labels struct{ site, customer string }
	type selectorNames struct {
		sites []string
		code  string
	}
	known := map[labels]selectorNames{}
	namesOf := func(d *Device) selectorNames {
		w, ok := known[labels{d.Site, d.Customer}]
		if !ok {
			w = selectorNames{siteLabels(d.Site, d.Customer), identity.CustomerCode(d.Customer)}
			known[labels{d.Site, d.Customer}] = w
		}
		return w
	}

	x.zone = make([]string, x.size)
	for i := range x.size {
		var own selectorNames
		r := x.resourceAt(i)
		if r == nil {
			own = namesOf(&x.dir.Devices[i])
		} else if r.Site != "" {
			own.sites = []string{r.Site}
		}

		zone := own.code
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

		if own.code == "" && zone != mixedZone {
			own.code = zone
		}
		x.zone[i] = zone
		x.addToSets(x.sites, own.sites, i)
		x.addToSets(x.zones, []string{zone}, i)
		if own.code != "" {
			x.addToSets(x.customers, []string{own.code}, i)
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

	for t, node := range x.nodes {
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
	none := x.setOf()
	empty := g
	empty.people = newSet(len(x.dir.Technicians))
	empty.nodes = none
	empty.verbTargets = none
	empty.targets = none
	empty.senders = none
	empty.receivers = none

	var parts []compiledGrant
	addPackets := func(from, to bitSet) {
		if from.overlaps(g.senders) && to.overlaps(g.receivers) {
			part := empty
			part.senders = g.senders.intersect(from)
			part.receivers = g.receivers.intersect(to)
			parts = append(parts, part)
		}
	}

	switch {
	case g.Within.isSet():
		persons := x.namedPersons(c.policy, g.Grant)
		for _, code := range c.codesWithin(g.Within) {
			if people := g.people.intersect(staff(code)); !people.isEmpty() {
				part := empty
				part.customer = code
				part.people = people
				part.nodes = x.nodesOf(people)
				part.targets = g.targets.intersect(x.customers[code])
				part.verbTargets = g.verbTargets.intersect(x.customers[code])
				parts = append(parts, part)
			}
			if g.IP != nil {
				from := x.nodesOf(persons.intersect(staff(code))).intersect(x.zones[""])
				from.addAll(x.zones[code])
				addPackets(from, x.zones[code])
			}
		}
		return parts
	case !c.policy.boundaries || !x.crossesImplicitly(&g):
		return []compiledGrant{g}
	}

	// Boundaries restrict neither verbs, nor packets to or from a machine without a customer.
	if g.verbs != 0 {
		verbs := g
		verbs.senders = none
		verbs.receivers = none
		parts = append(parts, verbs)
	}
	addPackets(g.senders, x.zones[""])
	addPackets(x.zones[""], g.receivers.without(x.zones[""]))

	// Other packets stay within their customer, unless the grant names both customers.
	from := customersIn(g.Src)
	named := x.setOf()
	for code := range customersIn(g.Dst) {
		named.addAll(x.zones[code])
	}
	for _, code := range x.codes {
		to := x.zones[code]
		if from[code] {
			to = slices.Clone(named)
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
	for zone, things := range x.zones {
		if zone != "" && things.overlaps(s) {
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
	if p == nil || p.boundaries {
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
