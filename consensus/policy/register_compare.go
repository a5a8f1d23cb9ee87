package policy

import (
	"fmt"
	"slices"
	"strings"

	"warren/mesh/identity"
)

// This file compares two policies' access to the register and to the monitoring, which is granted on
// customers. A policyPair holds both policies, compiled for either the real technicians or
// "imagined" ones, who stand for those that join later. These are named after selectors, such as
// "*" or "ann in customer:acme"; anyCustomer and anotherCustomer are imagined customers.

// OfRegister reports whether a change is about the register. On then has customers or "*".
func (c Change) OfRegister() bool { return c.isAbout(registerArea) }

// OfMonitor reports whether a change is about "monitor". On then has customers or "*".
func (c Change) OfMonitor() bool { return c.isAbout(monitorArea) }

func (c Change) isAbout(a area) bool {
	return len(c.Verbs) == 1 && (c.Verbs[0] == a.right(ReadRows) || c.Verbs[0] == a.right(WriteRows))
}

// addAreaChanges adds the differences in access to the areas. The first pair is for the real
// members, and the second, if any, for the imagined ones. A loss is a gain in the other direction.
func (c *Comparison) addAreaChanges(pairs ...*policyPair) {
	for _, a := range areas() {
		gained := map[gain]bool{}
		lost := map[gain]bool{}
		for _, p := range pairs {
			c.Allowed = append(c.Allowed, p.areaGains(a, p.before, p.after, gained)...)
			c.Denied = append(c.Denied, p.areaGains(a, p.after, p.before, lost)...)
		}
	}
}

// gain is one right that a technician has on one customer's area under only one of two policies.
type gain struct {
	who    string // the technician's name
	on     string // the customer's selector, or "*"
	access Access
	during Period
}

// areaGains returns the access that technicians have under to but not under from. It skips
// gains that are in reported, for the same name or a more general selector, and adds the others to
// reported.
func (p *policyPair) areaGains(a area, from, to *Compiled, reported map[gain]bool) (out []Change) {
	var times []Period
	for _, g := range slices.Concat(from.policy.Grants, to.policy.Grants) {
		if g.accessTo(a) != NoRows {
			times = append(times, g.Period)
		}
	}
	if times == nil {
		return nil
	}

	// Compare each technician's access, for each period in which no grant begins or ends.
	periods := p.index.dir.Clock.splitFuture(times)
	indexByKey := map[string]int{}
	for t := range p.index.dir.Technicians {
		who := p.technicianName(t)
		var changes []Change
		for _, during := range periods {
			isActive := p.clockAtStart(during).inPeriod
			oldRights := from.policy.rightsIn(a, from.index.personAt(t), isActive)
			newRights := to.policy.rightsIn(a, to.index.personAt(t), isActive)
			for access := ReadRows; access <= WriteRows; access++ {
				isReported := func(on string) bool { return !(gain{who, on, access, during}).markIfNew(reported) }
				gainedOn := slices.DeleteFunc(newRights.ownersFor(access).selectorsNotIn(oldRights.ownersFor(access)), isReported)
				changes = appendChange(changes, Change{On: gainedOn, Verbs: []string{a.right(access)}, Later: p.isImagined, Period: during})
			}
		}

		// Technicians with equal changes share one Change.
		for _, c := range changes {
			key := fmt.Sprint(c)
			if _, known := indexByKey[key]; !known {
				indexByKey[key] = len(out)
				out = append(out, c)
			}
			out[indexByKey[key]].Who = append(out[indexByKey[key]].Who, who)
		}
	}

	for _, c := range out {
		slices.Sort(c.Who)
	}
	return out
}

// markIfNew adds the gain to reported and returns true, unless it is already there, either for its
// technician or for a selector that includes them.
func (g gain) markIfNew(reported map[gain]bool) bool {
	name, _, _ := strings.Cut(g.who, imaginedIn) // "ann in customer:acme" becomes "ann"
	for _, who := range []string{g.who, name, "*"} {
		if reported[gain{who, g.on, g.access, g.during}] {
			return false
		}
	}
	if g.on == anyCustomer && reported[gain{"*" + imaginedIn + anyCustomer, g.on, g.access, g.during}] {
		return false
	}

	reported[g] = true
	return true
}

// appendChange adds c unless c.On is empty. If c continues an earlier change, it extends that
// change's period instead.
func appendChange(list []Change, c Change) []Change {
	if len(c.On) == 0 {
		return list
	}

	for i, o := range list {
		isAdjacent := o.Period.Until.Equal(c.Period.From) && !c.Period.From.IsZero()
		if isAdjacent && slices.Equal(o.Verbs, c.Verbs) && slices.Equal(o.On, c.On) {
			list[i].Period.Until = c.Period.Until
			return list
		}
	}
	return append(list, c)
}

// selectorsNotIn returns, as selectors, the owners that o has and other lacks.
func (o Owners) selectorsNotIn(other Owners) (out []string) {
	if o.All && !other.All {
		return []string{"*"}
	}

	for _, code := range o.Codes {
		switch {
		case other.Has(code):
			continue
		case code == identity.CustomerCode(imaginedID(anyCustomer).String()):
			out = append(out, anyCustomer)
		case code == identity.CustomerCode(imaginedID(anotherCustomer).String()):
			out = append(out, anotherCustomer)
		default:
			out = append(out, "customer:"+code)
		}
	}
	return out
}
