package policy

import (
	"slices"
	"time"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Source is a source of devices without an agent. Its name, tags, site and customer select it,
// as with adopted hosts: "*" and roles do not.
type Source interface {
	GetName() string
	GetTags() []string
	GetSite() string
	GetCustomer() string
}

// labelled is a Source with its labels as selectors have them.
type labelled struct {
	Source
	code  string
	sites []string
}

func labelsOf(s Source) labelled {
	return labelled{s, identity.CustomerCode(s.GetCustomer()), siteLabels(s.GetSite(), s.GetCustomer())}
}

func labelsOfAll(sources []Source) (out []labelled) {
	for _, s := range sources {
		out = append(out, labelsOf(s))
	}
	return out
}

// selectingAny gives a function that tells whether a selector has one of the sources.
func selectingAny(sources []Source) func(Selector) bool {
	labels := labelsOfAll(sources)
	return func(s Selector) bool {
		return slices.ContainsFunc(labels, func(l labelled) bool { return l.selectedBy(s) })
	}
}

func (l labelled) selectedBy(s Selector) bool {
	switch s.Kind {
	case Name:
		return s.Name == l.GetName()
	case WithTag:
		return slices.Contains(l.GetTags(), s.Name)
	case OfCustomer:
		return s.Name == l.code
	case AtSite:
		return slices.Contains(l.sites, s.Name)
	case Everyone, InGroup, InRole:
	}
	return false
}

// OnSource gives the verbs that grants give a technician of log on a source at now. A nil p
// gives none.
func (p *Policy) OnSource(log trust.Records, t trust.Technician, source Source, now time.Time) (verbs []Verb) {
	for _, i := range p.GrantsOnSource(log, t, source, now) {
		verbs = append(verbs, p.Grants[i].Verbs...)
	}
	return verbs
}

// GrantsOnSource are the places in p.Grants of those that OnSource follows from.
func (p *Policy) GrantsOnSource(log trust.Records, t trust.Technician, source Source, now time.Time) (out []int) {
	if p == nil {
		return nil
	}
	l := labelsOf(source)
	who := personOf(log, t)
	for i := range p.Grants {
		g := &p.Grants[i]
		switch {
		case !slices.ContainsFunc(g.Dst, l.selectedBy) || !p.names(g.Src, who):
		case g.Within.confines() && (!g.Within.has(l.code) || !p.inside(l.code, who)):
		case g.timed() && !ClockOf(log, now).admits(g.Period):
		default:
			out = append(out, i)
		}
	}
	return out
}

// person is a technician where there is no Directory.
type person struct {
	name  string
	admin bool
	// customer is the code of their machine's.
	customer string
}

func personOf(log trust.Records, t trust.Technician) person {
	node, _ := log.Device(t.Node)
	return person{t.Name, t.Admin, identity.CustomerCode(node.Customer)}
}

// names tells whether the src of a grant has a technician.
func (p *Policy) names(src []Selector, who person) bool {
	return slices.ContainsFunc(src, func(s Selector) bool {
		switch s.Kind {
		case Everyone:
			return true
		case Name:
			return s.Name == who.name
		case InRole:
			return who.admin
		case InGroup:
			return slices.ContainsFunc(p.members(s.Name), func(m Member) bool { return m.Name == who.name })
		case OfCustomer:
			return p.inside(s.Name, who)
		case WithTag, AtSite:
		}
		return false
	})
}

// inside is index.staff for one person.
func (p *Policy) inside(code string, who person) bool {
	return code == who.customer || p.names(p.listed(code), who)
}
