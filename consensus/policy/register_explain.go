package policy

import (
	"errors"
	"fmt"
	"slices"
)

// This file answers the question "may these technicians read or write this customer's rows, and
// why?" for the register, the inventory of hardware, software and services.

// withRegisterVerb completes a question whose verb begins with "register". Plain "register" means
// reading.
func (q Question) withRegisterVerb(verb string) (Question, error) {
	switch verb {
	case "register", ReadRows.Right():
		q.Register = ReadRows
	case WriteRows.Right():
		q.Register = WriteRows
	default:
		return q, fmt.Errorf("unknown verb %s; ask for %s or %s", quote(verb), ReadRows.Right(), WriteRows.Right())
	}

	switch {
	case !q.Dst.ownsRows():
		return q, errors.New(q.Dst.ownsNoRowsMessage())
	case q.User != "":
		return q, fmt.Errorf("the register has no user; a user goes with %s, %s and %s", Shell, Files, Run)
	}
	return q, nil
}

// explainRegister implements Explain for a question about access to the register.
func (p *Policy) explainRegister(q Question, dir Directory) Answer {
	// If Src is a group or a group's member that has not joined yet, answer for made-up
	// technicians.
	c := compileOn(p, newIndex(dir.withImaginedMembers(&Policy{Groups: p.Groups, Tests: []Test{{Src: q.Src}}})))
	people := excludeImagined(q.Src, c.index.selectTechnicians(p, q.Src), len(dir.Technicians))
	if people.isEmpty() {
		return Answer{Reasons: []string{fmt.Sprintf("%s means no technician in force, and only technicians use the register", q.Src)}}
	}

	what := fmt.Sprintf("%s the register of %s", q.Register, q.Dst)
	if q.Dst.Kind == Everyone {
		what = fmt.Sprintf("%s the whole register", q.Register)
	}

	var allowReasons, denyReasons []string
	var grants []int
	for t := range people.all() {
		who := c.index.personAt(t)
		switch i, nearMisses := c.findRegisterGrant(q, who); {
		case who.admin:
			allowReasons = append(allowReasons, fmt.Sprintf("%s is an admin, and needs no grant to %s", who.name, what))
		case i >= 0:
			allowReasons = append(allowReasons, fmt.Sprintf("%s lets %s %s", c.grantName(i), who.name, what))
			grants = append(grants, i)
		default:
			denyReasons = append(append(denyReasons, fmt.Sprintf("no grant lets %s %s", who.name, what)), nearMisses...)
		}
	}

	slices.Sort(grants)
	a := Answer{Allowed: denyReasons == nil, Grants: slices.Compact(grants), Reasons: allowReasons}
	if !a.Allowed {
		missing := &Grant{Src: []Selector{q.Src}, Dst: []Selector{q.Dst}, Register: q.Register}
		a.Reasons = denyReasons
		a.Missing = missing.Text() // a grant that would allow the access
	}
	a.Reasons = a.Reasons[:min(len(a.Reasons), maxReasons)]
	return a
}

// findRegisterGrant returns the index of the first grant that allows a person what q asks.
// Otherwise it returns -1, and the reason for each grant of the register that names the person but
// falls short.
func (c *Compiled) findRegisterGrant(q Question, who person) (_ int, nearMisses []string) {
	p := c.policy
	clock := c.index.dir.Clock
	for i := range p.Grants {
		g := &p.Grants[i]
		if g.Register == NoRows || !p.selectsPerson(g.Src, who) {
			continue
		}

		var reason string
		switch rows := p.grantedOwners(g, who); {
		case !rows.Has(q.Dst.Name) && g.Within.isSet():
			reason = fmt.Sprintf(`holds within %s, and only where %s is among the "technicians"`, g.Within, who.name)
		case !rows.Has(q.Dst.Name):
			reason = "gives the register of " + joinWithCommas(g.Dst, Selector.String)
		case g.Register < q.Register:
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
