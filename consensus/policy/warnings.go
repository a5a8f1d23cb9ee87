package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"warren/mesh/identity"
)

// Warning marks something in a policy's text that is valid but may be unintended.
type Warning struct {
	Place
	Msg string
}

func (w Warning) String() string { return fmt.Sprintf("%d:%d: %s", w.Line, w.Column, w.Msg) }

// Warnings lists the parts of groups and grants that have no effect with the members in dir, in the
// order of the text. An unknown name matters, because a member that later joins under it gets the
// grant. sources are the polling targets for devices without an agent, which grants can select too.
//
// A grant gives "verbs" (session rights of technicians) or "ip" (packets). Besides machines, it can
// name a site's routes, its hosts (named LAN addresses) and its exit to the internet.
func (p *Policy) Warnings(dir Directory, sources ...Source) []Warning {
	c := compileOn(p, newIndex(dir))
	x := c.index
	selectsSource := selectingAny(sources)
	var out []Warning
	warn := func(at Place, format string, args ...any) {
		out = append(out, Warning{at, fmt.Sprintf(format, args...)})
	}

	// Check the technicians that groups and customers list.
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
		// Check the grant as a whole.
		if dir.Clock.Ended(g.Until) {
			warn(g.Place, "this grant ended on %s, and can be removed", FormatTime(g.Until))
			continue
		}
		if c.isBlockedByBoundaries(i) {
			warn(g.Place, `all packets of this grant would pass between customers, so none do; add "across": true if they should`)
		}
		for _, code := range g.Within.Codes {
			if s := (Selector{Kind: OfCustomer, Name: code}); x.isUnknownLabel(p, s) && !selectsSource(s) {
				warn(g.Place, "nothing belongs to %s%s", s, x.didYouMean(p, s))
			}
		}
		if g.Users != nil && !slices.ContainsFunc(g.Verbs, Verb.TakesUser) {
			warn(g.Place, `"users" changes nothing: only shell, files and run act as an OS user`)
		}

		// Check each selector in "src".
		for _, s := range g.Src {
			named := x.selectByName(s.Name)
			nameExists := named != nil
			switch {
			case x.isUnknownLabel(p, s):
				warn(s.Place, "nothing belongs to %s%s", s, x.didYouMean(p, s))
			case s.Kind == WithTag && x.tags[s.Name] == nil:
				warn(s.Place, "no device carries %s", s)
			case s.Kind != Name || x.isTechnician(s.Name): // fine; the cases below are for other bare names
			case slices.Contains(dir.Former, s.Name):
				warn(s.Place, "%s is no longer a technician, and no machine of that name gets this grant", s)
			case named.overlaps(x.exits):
				warn(s.Place, "%s is an exit, and nothing comes in through an exit", s)
			case g.IP == nil && named.overlaps(x.byKind[kindLAN]):
				warn(s.Place, "%s is a route or host, and only technicians use verbs", s)
			case g.IP == nil && nameExists:
				warn(s.Place, "%s is a device, and only technicians use verbs", s)
			case g.IP == nil:
				warn(s.Place, "no technician is called %s; one who joins under that name gets this grant", s)
			case !nameExists:
				warn(s.Place, "no technician and no device is called %s; who joins under that name gets this grant", s)
			}
		}

		// Check each selector in "dst".
		for _, s := range g.Dst {
			switch {
			case g.Verbs != nil && selectsSource(s): // fine: the verbs apply to a polling target
			case x.isUnknownLabel(p, s):
				warn(s.Place, "nothing belongs to %s%s", s, x.didYouMean(p, s))
			case s.Kind == WithTag && x.tags[s.Name] == nil:
				warn(s.Place, "no device carries %s", s)
			case s.Kind == InRole && x.roles[s.Name] == nil:
				warn(s.Place, "no device has %s", s)
			case s.Kind == Name:
				if format := x.noEffectWarning(&g, x.selectByName(s.Name)); format != "" {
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

// isUnknownLabel reports whether s is a customer or a site that neither the members nor p know.
func (x *index) isUnknownLabel(p *Policy, s Selector) bool {
	if s.Kind == OfCustomer {
		return x.customers[s.Name] == nil && !p.Declares(s.Name)
	}
	return s.Kind == AtSite && x.sites[s.Name] == nil
}

// didYouMean returns the end of a message that suggests a similar customer or site, or "".
func (x *index) didYouMean(p *Policy, s Selector) string {
	if near, ok := x.nearestLabel(p, s); ok {
		return "; did you mean " + near.String() + "?"
	}
	return ""
}

func (x *index) nearestLabel(p *Policy, s Selector) (Selector, bool) {
	var known []string
	if s.Kind == OfCustomer {
		known = slices.Concat(x.codes, p.Codes())
	} else if s.Kind == AtSite {
		known = slices.Sorted(maps.Keys(x.sites))
	}

	near := Selector{Kind: s.Kind, Name: identity.Nearest(s.Name, known)}
	return near, near.Name != "" && near.Name != s.Name
}

// Near returns the customer or site of which s may be a misspelling.
func (p *Policy) Near(s Selector, dir Directory) (Selector, bool) {
	return newIndex(dir).nearestLabel(p, s)
}

// isBlockedByBoundaries reports whether the separation of customers blocks all of a grant's
// packets: as written (unsplit) it crosses customers, and none of its per-customer parts has a
// sender left.
func (c *Compiled) isBlockedByBoundaries(grant int) bool {
	return c.policy.hasBoundaries && c.index.crossesImplicitly(&c.unsplit[grant]) &&
		!slices.ContainsFunc(c.grants, func(g compiledGrant) bool { return g.number == grant && !g.senders.isEmpty() })
}

// noEffectWarning describes the part of a grant that has no effect on the destinations with one
// name. It returns a format string that takes the name, or "" if the whole grant has an effect.
func (x *index) noEffectWarning(g *Grant, named bitSet) string {
	switch {
	case named == nil:
		return "no device is called %s; one that joins under that name falls under this grant"
	case named.overlaps(x.byKind[kindInventory]):
		return "%s belongs to its user, and its level of support is inventory only: no verb but ping and no packets are allowed there"
	case named.overlaps(x.closedToPackets) && g.IP != nil:
		return `%s belongs to its user, and its level of support is screen sharing, so "ip" does not apply to it`
	case named.overlaps(x.byKind[kindBYOD]) && slices.ContainsFunc(g.Verbs, func(v Verb) bool { return !kindBYOD.supportsVerb(v) }):
		return "%s belongs to its user: every verb but ping, view and control is denied there"
	case named.overlaps(x.clients) && g.IP == nil && !slices.ContainsFunc(g.Verbs, kindClient.supportsVerb):
		return `%s is a stock WireGuard client: only "ip" and ping apply to it`
	case named.overlaps(x.exits) && g.IP == nil:
		return `%s is an exit: only "ip" applies to it`
	case named.overlaps(x.unroutedHosts) && g.Verbs == nil:
		return `%s is in no route of its site, so "ip" does not apply to it`
	case named.overlaps(x.byKind[kindLAN]) && g.IP == nil && !slices.ContainsFunc(g.Verbs, kindLAN.supportsVerb):
		return "%s does not run warren, which files and run need"
	case named.overlaps(x.byKind[kindLAN]) && g.Consent && slices.ContainsFunc(g.Verbs, Verb.Watches):
		return "nobody can be asked at %s, so this grant gives no view or control there"
	case named.overlaps(x.byKind[kindLAN]) && g.Record != RecordNothing && slices.Contains(g.Verbs, Shell):
		return `a terminal on %s cannot be recorded, and "required" refuses it`
	}
	return ""
}
