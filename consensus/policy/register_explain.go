package policy

import (
	"errors"
	"fmt"
	"slices"
)

// aboutRegister completes a question whose verb begins with "register". Alone, that asks for reading.
func (q Question) aboutRegister(verb string) (Question, error) {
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
		return q, errors.New(q.Dst.ownsNoRows())
	case q.User != "":
		return q, fmt.Errorf("the register has no user; a user goes with %s, %s and %s", Shell, Files, Run)
	}
	return q, nil
}

func (p *Policy) explainRegister(q Question, dir Directory) Answer {
	c := compileOn(p, newIndex(dir.imagine(&Policy{Groups: p.Groups, Tests: []Test{{Src: q.Src}}})))
	people := pick(q.Src, c.x.people(p, q.Src), len(dir.Technicians))
	if people.empty() {
		return Answer{Reasons: []string{fmt.Sprintf("%s means no technician in force, and only technicians use the register", q.Src)}}
	}
	what := fmt.Sprintf("%s the register of %s", q.Register, q.Dst)
	if q.Dst.Kind == Everyone {
		what = fmt.Sprintf("%s the whole register", q.Register)
	}
	var yes, no []string
	var grants []int
	for t := range people.all() {
		who := c.x.person(t)
		switch i, near := c.registerGrant(q, who); {
		case who.admin:
			yes = append(yes, fmt.Sprintf("%s is an admin, and needs no grant to %s", who.name, what))
		case i >= 0:
			yes = append(yes, fmt.Sprintf("%s lets %s %s", c.name(i), who.name, what))
			grants = append(grants, i)
		default:
			no = append(append(no, fmt.Sprintf("no grant lets %s %s", who.name, what)), near...)
		}
	}
	slices.Sort(grants)
	a := Answer{Allowed: no == nil, Grants: slices.Compact(grants), Reasons: yes}
	if !a.Allowed {
		a.Reasons, a.Missing = no, (&Grant{Src: []Selector{q.Src}, Dst: []Selector{q.Dst}, Register: q.Register}).Text()
	}
	a.Reasons = a.Reasons[:min(len(a.Reasons), maxReasons)]
	return a
}

// registerGrant gives the first grant that allows a person what q asks. Otherwise it gives -1,
// and says why the grants of the register that name the person do not.
func (c *Compiled) registerGrant(q Question, who person) (_ int, near []string) {
	p := c.policy
	clock := c.x.dir.Clock
	for i := range p.Grants {
		g := &p.Grants[i]
		if g.Register == NoRows || !p.names(g.Src, who) {
			continue
		}
		var why string
		switch rows := p.rows(g, who); {
		case !rows.Has(q.Dst.Name) && g.Within.confines():
			why = fmt.Sprintf(`holds within %s, and only where %s is among the "technicians"`, g.Within, who.name)
		case !rows.Has(q.Dst.Name):
			why = "gives the register of " + join(g.Dst, Selector.String)
		case g.Register < q.Register:
			why = "only lets " + who.name + " read it"
		case clock.Ended(g.Until):
			why = "has ended"
		case !clock.in(g.Period):
			why = "has not begun"
		case !clock.admits(g.Period):
			why = endUnknown
		default:
			return i, nil
		}
		near = append(near, c.name(i)+" "+why)
	}
	return -1, near
}
