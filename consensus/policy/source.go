package policy

import "slices"

// OnSource gives the verbs that grants give a technician on a source of devices without an
// agent. Only its name and its tags select it, as with adopted hosts: "*" and roles do not.
// A nil p gives none.
func (p *Policy) OnSource(technician string, admin bool, name string, tags []string) (verbs []Verb) {
	if p == nil {
		return nil
	}
	selects := func(s Selector) bool {
		return s.Kind == Name && s.Name == name || s.Kind == WithTag && slices.Contains(tags, s.Name)
	}
	for _, g := range p.Grants {
		if slices.ContainsFunc(g.Dst, selects) && p.names(g.Src, technician, admin) {
			verbs = append(verbs, g.Verbs...)
		}
	}
	return verbs
}
