package policy

import (
	"errors"
	"fmt"
	"slices"
)

// This file answers the question "may these technicians read or write this customer's rows, and
// why?" for the register, and the same for the monitoring.

// withAreaVerb completes a question whose verb begins with an area's key. The key alone means reading.
func (q Question) withAreaVerb(a area, verb string) (Question, error) {
	access := &q.Register
	if a == monitorArea {
		access = &q.Monitor
	}

	switch verb {
	case string(a), a.right(ReadRows):
		*access = ReadRows
	case a.right(WriteRows):
		*access = WriteRows
	default:
		return q, fmt.Errorf("unknown verb %s; ask for %s or %s", quote(verb), a.right(ReadRows), a.right(WriteRows))
	}

	switch {
	case !q.Dst.namesCustomers():
		return q, errors.New(a.notGrantedOn(q.Dst))
	case q.User != "":
		return q, fmt.Errorf("the %s has no user; a user goes with %s, %s and %s", a.noun(), Shell, Files, Run)
	}
	return q, nil
}

// explainArea implements Explain for a question about an access to an area.
func (p *Policy) explainArea(a area, access Access, q Question, dir Directory) Answer {
	// If Src is a group or a group's member that has not joined yet, answer for made-up
	// technicians.
	c := compileOn(p, newIndex(dir.withImaginedMembers(&Policy{Groups: p.Groups, Tests: []Test{{Src: q.Src}}})))
	people := excludeImagined(q.Src, c.index.selectTechnicians(p, q.Src), len(dir.Technicians))
	if people.isEmpty() {
		return Answer{Reasons: []string{fmt.Sprintf("%s means no technician in force, and only technicians use the %s", q.Src, a.noun())}}
	}

	what := fmt.Sprintf("%s the %s of %s", access, a.noun(), q.Dst)
	if q.Dst.Kind == Everyone {
		what = fmt.Sprintf("%s the whole %s", access, a.noun())
	}

	var allowReasons, denyReasons []string
	var grants []int
	for t := range people.all() {
		who := c.index.personAt(t)
		switch i, nearMisses := c.findAreaGrant(a, access, q.Dst, who); {
		case who.admin && a == registerArea:
			allowReasons = append(allowReasons, fmt.Sprintf("%s is an admin, and needs no grant to %s", who.name, what))
		case i >= 0:
			allowReasons = append(allowReasons, fmt.Sprintf("%s lets %s %s", c.grantName(i), who.name, what))
			grants = append(grants, i)
		default:
			denyReasons = append(append(denyReasons, fmt.Sprintf("no grant lets %s %s", who.name, what)), nearMisses...)
		}
	}

	slices.Sort(grants)
	answer := Answer{Allowed: denyReasons == nil, Grants: slices.Compact(grants), Reasons: allowReasons}
	if !answer.Allowed {
		missing := &Grant{Src: []Selector{q.Src}, Dst: []Selector{q.Dst}}
		*a.accessIn(missing) = access
		answer.Reasons = denyReasons
		answer.Missing = missing.Text() // a grant that would allow the access
	}
	answer.Reasons = answer.Reasons[:min(len(answer.Reasons), maxReasons)]
	return answer
}

// findAreaGrant returns the index of the first grant that gives a person an access to dst.
// Otherwise it returns -1, and the reason for each grant of the area that names the person but
// falls short.
func (c *Compiled) findAreaGrant(a area, access Access, dst Selector, who person) (_ int, nearMisses []string) {
	p := c.policy
	clock := c.index.dir.Clock
	for i := range p.Grants {
		g := &p.Grants[i]
		if g.accessTo(a) == NoRows || !p.selectsPerson(g.Src, who) {
			continue
		}

		var reason string
		switch owners := p.grantedOwners(a, g, who); {
		case !owners.Has(dst.Name) && g.Within.isSet():
			reason = fmt.Sprintf(`holds within %s, and only where %s is among the "technicians"`, g.Within, who.name)
		case !owners.Has(dst.Name):
			reason = "gives the " + a.noun() + " of " + joinWithCommas(g.Dst, Selector.String)
		case g.accessTo(a) < access:
			reason = "only lets " + who.name + " read it"
		case clock.Ended(g.Until):
			reason = "has ended"
		case !clock.inPeriod(g.Period):
			reason = "has not begun"
		case !clock.surelyInPeriod(g.Period): // the machine's clock is too far behind to tell
			reason = endUnknown
		default:
			return i, nil
		}
		nearMisses = append(nearMisses, c.grantName(i)+" "+reason)
	}
	return -1, nearMisses
}
