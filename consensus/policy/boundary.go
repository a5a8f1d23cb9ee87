package policy

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"warren/mesh/identity"
)

// mixed is the zone of what lies behind the gateways of more than one customer, or behind
// another customer's than its own. It exchanges packets with no customer, nor with itself.
const mixed = "(mixed)"

// place files every position under its customer, its zone and its site.
func (x *index) place() {
	type labels struct{ site, customer string }
	type words struct {
		sites []string
		code  string
	}
	known := map[labels]words{}
	wordsOf := func(d *Device) words {
		w, ok := known[labels{d.Site, d.Customer}]
		if !ok {
			w = words{siteLabels(d.Site, d.Customer), identity.CustomerCode(d.Customer)}
			known[labels{d.Site, d.Customer}] = w
		}
		return w
	}
	x.zone = make([]string, x.size)
	for i := range x.size {
		var own words
		r := x.resource(i)
		if r == nil {
			own = wordsOf(&x.dir.Devices[i])
		} else if r.Site != "" {
			own.sites = []string{r.Site}
		}
		zone := own.code
		if !x.agents.has(i) {
			for g := range x.gateways(i) {
				theirs := wordsOf(&x.dir.Devices[g])
				if r != nil {
					x.mark(x.sites, theirs.sites, i)
				}
				if zone == "" {
					zone = theirs.code
				} else if theirs.code != "" && theirs.code != zone {
					zone = mixed
				}
			}
		}
		if own.code == "" && zone != mixed {
			own.code = zone
		}
		x.zone[i] = zone
		x.mark(x.sites, own.sites, i)
		x.mark(x.zones, []string{zone}, i)
		if own.code != "" {
			x.mark(x.customers, []string{own.code}, i)
		}
	}
	x.codes = slices.Sorted(maps.Keys(x.customers))
}

// siteLabels are the names by which "site:" selects a site: its label, and for a customer's
// site also the label without the customer's code.
func siteLabels(site, customer string) []string {
	if site == "" {
		return nil
	}
	return slices.Compact([]string{identity.Label(site), identity.Label(identity.ShortSite(site, customer))})
}

// staff are the technicians inside a customer: those that it lists, and those whose machine
// belongs to it.
func (x *index) staff(p *Policy, code string) set {
	out := newSet(len(x.dir.Technicians))
	for _, s := range p.listed(code) {
		out.join(x.people(p, s))
	}
	for t, node := range x.nodes {
		if node >= 0 && x.zone[node] == code {
			out.add(t)
		}
	}
	return out
}

// confine splits a grant into parts, in each of which all sources have the rights on all
// destinations. That is one part, unless "within" or boundaries keep customers apart.
func (c *Compiled) confine(g compiled, staff func(code string) set) []compiled {
	x := c.x
	// Parts are never written to, so they share their empty sets.
	none := x.setOf()
	empty := g
	empty.people = newSet(len(x.dir.Technicians))
	empty.nodes = none
	empty.reached = none
	empty.targets = none
	empty.senders = none
	empty.receivers = none
	var parts []compiled
	packets := func(from, to set) {
		if from.meets(g.senders) && to.meets(g.receivers) {
			part := empty
			part.senders, part.receivers = g.senders.both(from), g.receivers.both(to)
			parts = append(parts, part)
		}
	}
	switch {
	case g.Within.confines():
		persons := x.namedPersons(c.policy, g.Grant)
		for _, code := range c.within(g.Within) {
			if people := g.people.both(staff(code)); !people.empty() {
				part := empty
				part.customer = code
				part.people = people
				part.nodes = x.nodesOf(people)
				part.targets, part.reached = g.targets.both(x.customers[code]), g.reached.both(x.customers[code])
				parts = append(parts, part)
			}
			if g.IP != nil {
				from := x.nodesOf(persons.both(staff(code))).both(x.zones[""])
				from.join(x.zones[code])
				packets(from, x.zones[code])
			}
		}
		return parts
	case !c.policy.boundaries || !x.crosses(&g):
		return []compiled{g}
	}
	if g.verbs != 0 {
		verbs := g
		verbs.senders = none
		verbs.receivers = none
		parts = append(parts, verbs)
	}
	packets(g.senders, x.zones[""])
	packets(x.zones[""], g.receivers.without(x.zones[""]))
	from := customersIn(g.Src)
	named := x.setOf()
	for code := range customersIn(g.Dst) {
		named.join(x.zones[code])
	}
	for _, code := range x.codes {
		to := x.zones[code]
		if from[code] {
			to = slices.Clone(named)
			to.join(x.zones[code])
		}
		packets(x.zones[code], to)
	}
	return parts
}

// namedPersons are the technicians that a grant's src names as people. For packets, "*" and
// "customer:" name machines.
func (x *index) namedPersons(p *Policy, g *Grant) set {
	out := newSet(len(x.dir.Technicians))
	for _, s := range g.Src {
		if s.Kind != Everyone && s.Kind != OfCustomer {
			out.join(x.people(p, s))
		}
	}
	return out
}

// within gives the codes that w stands for. "each" is every customer that is declared or has
// a member.
func (c *Compiled) within(w Within) []string {
	if !w.Each {
		return w.Codes
	}
	codes := slices.Concat(c.x.codes, c.policy.Codes())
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

// unasked yields the pairs of zones between which a grant's selectors would let packets pass,
// although the grant does not say that they may.
func (x *index) unasked(g *compiled) iter.Seq2[string, string] {
	return func(yield func(from, to string) bool) {
		if g.IP == nil || g.Across || g.Within.confines() {
			return
		}
		src := customersIn(g.Src)
		dst := customersIn(g.Dst)
		receivers := x.zonesOf(g.receivers)
		for _, from := range x.zonesOf(g.senders) {
			for _, to := range receivers {
				if apart(from, to) && (!src[from] || !dst[to]) && !yield(from, to) {
					return
				}
			}
		}
	}
}

func (x *index) crosses(g *compiled) bool {
	for range x.unasked(g) {
		return true
	}
	return false
}

// zonesOf are those that have something of s, in no order, but for the neutral one.
func (x *index) zonesOf(s set) (out []string) {
	for zone, things := range x.zones {
		if zone != "" && things.meets(s) {
			out = append(out, zone)
		}
	}
	return out
}

// apart tells whether a boundary runs between two zones.
func apart(a, b string) bool { return a != "" && b != "" && (a != b || a == mixed) }

// whose says to whom position i belongs, as the end of a sentence about it.
func (x *index) whose(i int) string {
	switch x.zone[i] {
	case "":
		return "belongs to no customer"
	case mixed:
		return "is shared by several customers"
	}
	return fmt.Sprintf("belongs to customer:%s", x.zone[i])
}

// Crossing is a grant that lets packets pass between customers without saying so.
type Crossing struct {
	// Grant is the place in Policy.Grants.
	Grant int
	Line  int
	// Customers are the sorted codes of those between which packets pass.
	Customers []string
}

// Crossings lists what would no longer pass if a policy without boundaries got them. A nil p
// and a policy with boundaries have none.
func (p *Policy) Crossings(dir Directory) []Crossing {
	if p == nil || p.boundaries {
		return nil
	}
	var out []Crossing
	c := Compile(p, dir)
	for i := range c.whole {
		g := &c.whole[i]
		codes := map[string]bool{}
		for from, to := range c.x.unasked(g) {
			codes[from], codes[to] = true, true
		}
		if len(codes) > 0 && !dir.Clock.Ended(g.Until) {
			delete(codes, mixed)
			out = append(out, Crossing{i, g.Line, slices.Sorted(maps.Keys(codes))})
		}
	}
	return out
}
