package policy

import (
	"slices"
	"time"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Source is something that warren polls for devices without an agent, such as a subnet, a broker or
// a cloud account. Despite its name, it is a destination of grants: its name, tags, site and
// customer select it in "dst", but "*" and roles do not.
type Source interface {
	GetName() string
	GetTags() []string
	GetSite() string
	GetCustomer() string
}

// labelledSource is a Source with its customer code and site labels as selectors spell them.
type labelledSource struct {
	Source
	code  string
	sites []string
}

func labelsOf(s Source) labelledSource {
	return labelledSource{s, identity.CustomerCode(s.GetCustomer()), siteLabels(s.GetSite(), s.GetCustomer())}
}

func labelsOfAll(sources []Source) (out []labelledSource) {
	for _, s := range sources {
		out = append(out, labelsOf(s))
	}
	return out
}

// selectingAny returns a function that reports whether a selector matches any of the sources.
func selectingAny(sources []Source) func(Selector) bool {
	labels := labelsOfAll(sources)
	return func(s Selector) bool {
		return slices.ContainsFunc(labels, func(l labelledSource) bool { return l.selectedBy(s) })
	}
}

func (l labelledSource) selectedBy(s Selector) bool {
	switch s.Kind {
	case Name:
		return s.Name == l.GetName()
	case WithTag:
		return slices.Contains(l.GetTags(), s.Name)
	case OfCustomer:
		return s.Name == l.code
	case AtSite:
		return slices.Contains(l.sites, s.Name)
	case Everyone, InGroup, InRole: // these never select a source
	}
	return false
}

// OnSource returns the verbs (rights such as "run") that a technician has on a source at now. A nil
// p gives none.
func (p *Policy) OnSource(log trust.Records, t trust.Technician, source Source, now time.Time) (verbs []Verb) {
	for _, i := range p.GrantsOnSource(log, t, source, now) {
		verbs = append(verbs, p.Grants[i].Verbs...)
	}
	return verbs
}

// GrantsOnSource returns the indexes in p.Grants of the grants that apply to a technician and a
// source.
func (p *Policy) GrantsOnSource(log trust.Records, t trust.Technician, source Source, now time.Time) (out []int) {
	if p == nil || t.ServiceAccount {
		return nil
	}

	l := labelsOf(source)
	who := personOf(log, t)
	for i := range p.Grants {
		g := &p.Grants[i]
		switch {
		case !slices.ContainsFunc(g.Dst, l.selectedBy) || !p.selectsPerson(g.Src, who):
			continue // the grant is about something or somebody else
		case g.Within.isSet() && (!g.Within.has(l.code) || !p.isStaffOf(l.code, who)):
			continue // "within" needs the technician to be staff of the source's customer
		case g.isLimited() && !ClockOf(log, now).surelyInPeriod(g.Period):
			continue // a timed grant that is not known to be active
		default:
			out = append(out, i)
		}
	}
	return out
}

// person describes a technician for decisions that are made without a list of all members.
type person struct {
	name  string
	admin bool
	// customer is the code of the customer that the technician's machine belongs to.
	customer string
}

func personOf(log trust.Records, t trust.Technician) person {
	node, _ := log.Device(t.Node)
	return person{t.Name, t.Admin, identity.CustomerCode(node.Customer)}
}

// selectsPerson reports whether any selector in src matches a technician.
func (p *Policy) selectsPerson(src []Selector, who person) bool {
	return slices.ContainsFunc(src, func(s Selector) bool {
		switch s.Kind {
		case Everyone:
			return true
		case Name:
			return s.Name == who.name
		case InRole: // "role:admin" is the only role that src allows
			return who.admin
		case InGroup:
			return slices.ContainsFunc(p.groupMembers(s.Name), func(m Member) bool { return m.Name == who.name })
		case OfCustomer:
			return p.isStaffOf(s.Name, who)
		case WithTag, AtSite: // these select only machines
		}
		return false
	})
}

// isStaffOf reports whether a customer owns the technician's machine, or lists the technician.
func (p *Policy) isStaffOf(code string, who person) bool {
	return code == who.customer || p.selectsPerson(p.listedStaff(code), who)
}
