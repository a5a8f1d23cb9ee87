package policy

import "slices"

// Source is a source of devices without an agent. Only its name and its tags select it, as
// with adopted hosts: "*" and roles do not.
type Source interface {
	GetName() string
	GetTags() []string
}

func (s Selector) selects(source Source) bool {
	return s.Kind == Name && s.Name == source.GetName() || s.Kind == WithTag && slices.Contains(source.GetTags(), s.Name)
}

// OnSource gives the verbs that grants give a technician on a source. A nil p gives none.
func (p *Policy) OnSource(technician string, admin bool, source Source) (verbs []Verb) {
	if p == nil {
		return nil
	}
	for _, g := range p.Grants {
		if slices.ContainsFunc(g.Dst, func(s Selector) bool { return s.selects(source) }) && p.names(g.Src, technician, admin) {
			verbs = append(verbs, g.Verbs...)
		}
	}
	return verbs
}
