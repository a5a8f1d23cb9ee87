package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"warren/mesh/identity"
)

// Warning is something in a text that is allowed but may not be meant.
type Warning struct {
	Place
	Msg string
}

func (w Warning) String() string { return fmt.Sprintf("%d:%d: %s", w.Line, w.Column, w.Msg) }

// Warnings gives what in groups and grants comes to nothing with the members
// in dir, in the order of the text. A name matters: who joins under it later
// gets the grant. A destination that selects one of the sources is meant.
func (p *Policy) Warnings(dir Directory, sources ...Source) []Warning {
	c := compileOn(p, newIndex(dir))
	x := c.x
	ofSource := selectingAny(sources)
	var out []Warning
	warn := func(at Place, format string, args ...any) {
		out = append(out, Warning{at, fmt.Sprintf(format, args...)})
	}
	for _, g := range p.Groups {
		for _, m := range g.Members {
			if !x.isTechnician(m.Name) {
				warn(m.Place, "no technician is called %s", m.Name)
			}
		}
	}
	for _, customer := range p.Customers {
		for _, s := range customer.Technicians {
			if s.Kind == Name && !x.isTechnician(s.Name) {
				warn(s.Place, "no technician is called %s", s)
			}
		}
	}
	for i, g := range p.Grants {
		if dir.Clock.Ended(g.Until) {
			warn(g.Place, "this grant ended on %s, and can be removed", FormatTime(g.Until))
			continue
		}
		if c.cutOff(i) {
			warn(g.Place, `all packets of this grant would pass between customers, so none do; add "across": true if they should`)
		}
		for _, code := range g.Within.Codes {
			if s := (Selector{Kind: OfCustomer, Name: code}); x.unheardOf(p, s) && !ofSource(s) {
				warn(g.Place, "nothing belongs to %s%s", s, x.nearMatch(p, s))
			}
		}
		if g.Users != nil && !slices.ContainsFunc(g.Verbs, Verb.TakesUser) {
			warn(g.Place, `"users" changes nothing: only shell, files and run act as an OS user`)
		}
		for _, s := range g.Src {
			named := x.named(s.Name)
			device := named != nil
			switch {
			case x.unheardOf(p, s):
				warn(s.Place, "nothing belongs to %s%s", s, x.nearMatch(p, s))
			case s.Kind == WithTag && x.tags[s.Name] == nil:
				warn(s.Place, "no device carries %s", s)
			case s.Kind != Name || x.isTechnician(s.Name):
			case named.meets(x.exits):
				warn(s.Place, "%s is an exit, and nothing comes in through an exit", s)
			case g.IP == nil && named.meets(x.byNature[lan]):
				warn(s.Place, "%s is a route or host, and only technicians use verbs", s)
			case g.IP == nil && device:
				warn(s.Place, "%s is a device, and only technicians use verbs", s)
			case g.IP == nil:
				warn(s.Place, "no technician is called %s; one who joins under that name gets this grant", s)
			case !device:
				warn(s.Place, "no technician and no device is called %s; who joins under that name gets this grant", s)
			}
		}
		for _, s := range g.Dst {
			switch {
			case g.Verbs != nil && ofSource(s):
			case x.unheardOf(p, s):
				warn(s.Place, "nothing belongs to %s%s", s, x.nearMatch(p, s))
			case s.Kind == WithTag && x.tags[s.Name] == nil:
				warn(s.Place, "no device carries %s", s)
			case s.Kind == InRole && x.roles[s.Name] == nil:
				warn(s.Place, "no device has %s", s)
			case s.Kind == Name:
				if format := x.futile(&g, x.named(s.Name)); format != "" {
					warn(s.Place, format, s)
				}
			}
		}
	}
	slices.SortStableFunc(out, func(a, b Warning) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return out
}

// unheardOf tells that s is a customer or a site that neither members nor p know.
func (x *index) unheardOf(p *Policy, s Selector) bool {
	return s.Kind == OfCustomer && x.customers[s.Name] == nil && !p.Declares(s.Name) || s.Kind == AtSite && x.sites[s.Name] == nil
}

// nearMatch continues a sentence about a customer or a site with the one that may be meant.
func (x *index) nearMatch(p *Policy, s Selector) string {
	if near, ok := x.near(p, s); ok {
		return "; did you mean " + near.String() + "?"
	}
	return ""
}

func (x *index) near(p *Policy, s Selector) (Selector, bool) {
	var known []string
	if s.Kind == OfCustomer {
		known = slices.Concat(x.codes, p.Codes())
	} else if s.Kind == AtSite {
		known = slices.Sorted(maps.Keys(x.sites))
	}
	near := Selector{Kind: s.Kind, Name: identity.Nearest(s.Name, known)}
	return near, near.Name != "" && near.Name != s.Name
}

// Near gives the customer or site that s may be a slip for.
func (p *Policy) Near(s Selector, dir Directory) (Selector, bool) { return newIndex(dir).near(p, s) }

// cutOff tells that boundaries leave none of the packets that a grant's selectors would let pass.
func (c *Compiled) cutOff(grant int) bool {
	return c.policy.boundaries && c.x.crosses(&c.whole[grant]) &&
		!slices.ContainsFunc(c.grants, func(g compiled) bool { return g.number == grant && !g.senders.empty() })
}

// futile says what of a grant comes to nothing on the destinations of one name, as a
// format for that name; it is empty where all of it counts.
func (x *index) futile(g *Grant, named set) string {
	switch {
	case named == nil:
		return "no device is called %s; one that joins under that name falls under this grant"
	case named.meets(x.byNature[inventory]):
		return "%s belongs to its user, and its level of support is inventory only: no verb but ping and no packets are allowed there"
	case named.meets(x.closed) && g.IP != nil:
		return `%s belongs to its user, and its level of support is screen sharing, so "ip" does not apply to it`
	case named.meets(x.byNature[byod]) && slices.ContainsFunc(g.Verbs, func(v Verb) bool { return !byod.takes(v) }):
		return "%s belongs to its user: every verb but ping, view and control is denied there"
	case named.meets(x.clients) && g.IP == nil && !slices.ContainsFunc(g.Verbs, client.takes):
		return `%s is a stock WireGuard client: only "ip" and ping apply to it`
	case named.meets(x.exits) && g.IP == nil:
		return `%s is an exit: only "ip" applies to it`
	case named.meets(x.unrouted) && g.Verbs == nil:
		return `%s is in no route of its site, so "ip" does not apply to it`
	case named.meets(x.byNature[lan]) && g.IP == nil && !slices.ContainsFunc(g.Verbs, lan.takes):
		return "%s does not run warren, which files and run need"
	case named.meets(x.byNature[lan]) && g.Consent && slices.ContainsFunc(g.Verbs, Verb.Watches):
		return "nobody can be asked at %s, so this grant gives no view or control there"
	case named.meets(x.byNature[lan]) && g.Record != RecordNothing && slices.Contains(g.Verbs, Shell):
		return `a terminal on %s cannot be recorded, and "required" refuses it`
	}
	return ""
}
