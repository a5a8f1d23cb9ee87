package policy

import (
	"fmt"
	"slices"
	"strings"

	"warren/mesh/identity"
)

// OfRegister tells that a change is about the register, so that On are customers or "*".
func (c Change) OfRegister() bool {
	return len(c.Verbs) == 1 && (c.Verbs[0] == ReadRows.Right() || c.Verbs[0] == WriteRows.Right())
}

// addRegister adds how the rights on the register differ: for the members, and then for
// imagined ones.
func (c *Comparison) addRegister(products ...*product) {
	gained := map[gain]bool{}
	lost := map[gain]bool{}
	for _, p := range products {
		c.Allowed = append(c.Allowed, p.registerGains(p.before, p.after, gained)...)
		c.Denied = append(c.Denied, p.registerGains(p.after, p.before, lost)...)
	}
}

// gain is one right that a technician has on one customer's rows under only one of two policies.
type gain struct {
	who, on string
	access  Access
	during  Period
}

// registerGains gives what technicians have under to and not under from. It leaves out what told
// has for the same name or for a more general selector, and adds the rest to told.
func (p *product) registerGains(from, to *Compiled, told map[gain]bool) (out []Change) {
	var times []Period
	for _, g := range slices.Concat(from.policy.Grants, to.policy.Grants) {
		if g.Register != NoRows {
			times = append(times, g.Period)
		}
	}
	if times == nil {
		return nil
	}
	periods := p.x.dir.Clock.cut(times)
	at := map[string]int{}
	for t := range p.x.dir.Technicians {
		who := p.technician(t)
		var own []Change
		for _, during := range periods {
			holds := p.start(during).in
			old := from.policy.registerRights(from.x.person(t), holds)
			now := to.policy.registerRights(to.x.person(t), holds)
			for access := ReadRows; access <= WriteRows; access++ {
				list := slices.DeleteFunc(now.of(access).beyond(old.of(access)), func(on string) bool { return !(gain{who, on, access, during}).isNews(told) })
				own = appendChange(own, Change{On: list, Verbs: []string{access.Right()}, Later: p.later, Period: during})
			}
		}
		for _, c := range own {
			key := fmt.Sprint(c)
			if _, known := at[key]; !known {
				at[key] = len(out)
				out = append(out, c)
			}
			out[at[key]].Who = append(out[at[key]].Who, who)
		}
	}
	for _, c := range out {
		slices.Sort(c.Who)
	}
	return out
}

// isNews tells whether told lacks the gain, also for the selectors that include its technician,
// and then adds it.
func (g gain) isNews(told map[gain]bool) bool {
	name, _, _ := strings.Cut(g.who, imaginedIn)
	for _, who := range []string{g.who, name, "*"} {
		if told[gain{who, g.on, g.access, g.during}] {
			return false
		}
	}
	if g.on == anyCustomer && told[gain{"*" + imaginedIn + anyCustomer, g.on, g.access, g.during}] {
		return false
	}
	told[g] = true
	return true
}

// appendChange adds c unless it is on nothing. Where it continues an earlier one, that grows instead.
func appendChange(list []Change, c Change) []Change {
	if len(c.On) == 0 {
		return list
	}
	for i, o := range list {
		if o.Period.Until.Equal(c.Period.From) && !c.Period.From.IsZero() && slices.Equal(o.Verbs, c.Verbs) && slices.Equal(o.On, c.On) {
			list[i].Period.Until = c.Period.Until
			return list
		}
	}
	return append(list, c)
}

// beyond gives as selectors the owners that o has and other lacks.
func (o Owners) beyond(other Owners) (out []string) {
	if o.All && !other.All {
		return []string{"*"}
	}
	for _, code := range o.Codes {
		switch {
		case other.Has(code):
		case code == identity.CustomerCode(imagined(anyCustomer).String()):
			out = append(out, anyCustomer)
		case code == identity.CustomerCode(imagined(anotherCustomer).String()):
			out = append(out, anotherCustomer)
		default:
			out = append(out, "customer:"+code)
		}
	}
	return out
}
