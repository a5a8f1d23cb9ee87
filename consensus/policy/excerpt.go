package policy

import (
	"fmt"
	"slices"
	"strings"

	"warren/mesh/identity"
)

// A policy can name all of a service provider's customers, but a viewer may be allowed to see only
// some. Shown redacts the policy for such a viewer, and Excerpt prints their grants from the
// result.

// Shown returns a copy of p that mentions nothing that v hides. dir has the visible members, and
// sources the visible polling targets (for devices without an agent); the copy makes the same
// decisions about them. Groups are expanded, tags and tests are left out, and a grant that is only
// about hidden things keeps its index but has no selectors. One thing is lost: the session rights
// ("verbs") that a hidden customer's staff have from a grant that also has packets. A nil p stays
// nil.
func (p *Policy) Shown(v Visibility, dir Directory, sources ...Source) *Policy {
	if p == nil {
		return nil
	}

	x := newIndex(dir)
	selectsSource := selectingAny(sources)
	showsCustomer := func(code string) bool { return v.Customer(code) || x.customers[code] != nil }
	isHidden := func(s Selector) bool {
		switch s.Kind {
		case Everyone, InRole:
			return false
		case OfCustomer:
			return !showsCustomer(s.Name)
		case Name, WithTag, AtSite, InGroup: // hidden if they select nothing visible
		}
		isTechnician := s.Kind == Name && x.isTechnician(s.Name)
		return x.selectTargets(s).isEmpty() && !selectsSource(s) && !isTechnician
	}

	// visibleSelectors replaces groups by their technicians' names, and drops hidden selectors. If
	// list names only people, a hidden customer stands for its staff, and is replaced likewise.
	const onlyPeople, alsoMachines = true, false
	visibleSelectors := func(list []Selector, peopleOnly bool) (out []Selector) {
		for _, s := range list {
			isHiddenStaff := s.Kind == OfCustomer && peopleOnly && !showsCustomer(s.Name)
			if s.Kind != InGroup && !isHiddenStaff {
				out = append(out, s)
				continue
			}
			for t := range x.selectTechnicians(p, s).all() {
				out = append(out, Selector{Name: dir.Technicians[t].Name})
			}
		}
		return slices.DeleteFunc(out, isHidden)
	}

	out := &Policy{hasBoundaries: p.hasBoundaries, recording: p.recording, monitoring: p.monitoring, byCode: map[string]int{}}
	for _, c := range p.Customers {
		if showsCustomer(c.Code) {
			out.byCode[c.Code] = len(out.Customers)
			c.Technicians = visibleSelectors(c.Technicians, onlyPeople)
			out.Customers = append(out.Customers, c)
		}
	}

	for _, g := range p.Grants {
		g.Src = visibleSelectors(g.Src, g.IP == nil)
		g.Dst = visibleSelectors(g.Dst, alsoMachines)
		g.Within.Codes = slices.DeleteFunc(slices.Clone(g.Within.Codes), func(code string) bool { return !showsCustomer(code) })
		withinHiddenOnly := g.Within.Codes != nil && len(g.Within.Codes) == 0
		if len(g.Src) == 0 || len(g.Dst) == 0 || withinHiddenOnly {
			g = Grant{Place: g.Place}
		}
		out.Grants = append(out.Grants, g)
	}
	return out
}

// Excerpt returns the text of the grants that apply to a technician or, without a technician, to
// the machine node. The text is a valid policy, and says that it is an excerpt. p comes from Shown,
// and may be nil.
func (p *Policy) Excerpt(dir Directory, technician string, node identity.NodeID) []byte {
	if p == nil {
		p = &Policy{}
	}
	c := compileOn(p, newIndex(dir))
	t, isPerson := c.index.technicians[technician]
	d, isMember := c.index.byID[node]

	// List the customers, naming none of their staff but the viewer.
	var b strings.Builder
	b.WriteString("// This is an excerpt: the grants that apply to you. Admins see the whole policy.\n{\n\t\"customers\": {\n")
	for _, customer := range p.Customers {
		listed := ""
		if isPerson && p.selectsPerson(customer.Technicians, c.index.personAt(t)) {
			listed = `"technicians": ` + quotedList([]string{technician})
		}
		fmt.Fprintf(&b, "\t\t%q: {%s},\n", customer.Code, listed)
	}

	b.WriteString("\t},\n\t\"grants\": [\n")
	applies := newSet(len(p.Grants))
	for _, g := range c.grants {
		hasVerbs := isPerson && g.technicians.has(t)
		isSender := isMember && g.senders.has(d)
		isDestination := isMember && (g.receivers.has(d) || g.verbTargets.has(d))
		isSource := hasVerbs || isSender
		if isSource || (isDestination && !isPerson) {
			applies.add(g.number)
		}
	}

	// Print those grants, and the ones that open some of the register (the inventory) or of the
	// monitoring to the viewer.
	for i := range p.Grants {
		g := &p.Grants[i]
		opens := func(a area) bool { return !p.grantedOwners(a, g, c.index.personAt(t)).None() }
		if applies.has(i) || (isPerson && slices.ContainsFunc(areas(), opens)) {
			fmt.Fprintf(&b, "\t\t%s,\n", g.Text())
		}
	}
	b.WriteString("\t],\n}\n")
	return []byte(b.String())
}

// Text returns the grant in policy syntax, on one line.
func (g *Grant) Text() string {
	text := `{"src": ` + quotedWords(g.Src) + `, "dst": ` + quotedWords(g.Dst)
	add := func(key string, present bool, value string) {
		if present {
			text += fmt.Sprintf(", %q: %s", key, value)
		}
	}
	verbs := quotedWords(g.Verbs)
	if slices.Equal(g.Verbs, Verbs()) {
		verbs = `["*"]`
	}

	add("verbs", g.Verbs != nil, verbs)
	add("users", g.Users != nil && !slices.Equal(g.Users, []string{"*"}), quotedList(g.Users))
	add("consent", g.Consent, "true")
	add("notice", g.NoticeOptional, `"optional"`)
	add("clipboard", slices.Contains(g.Verbs, Control) && g.Clipboard != ClipboardIn|ClipboardOut, fmt.Sprintf("%q", g.Clipboard))
	add("block", g.Block, "true")
	add("record", g.Record == RecordIfPossible, "true")
	add("record", g.Record == RecordRequired, `"required"`)
	add("ip", g.IP != nil, quotedWords(g.IP))
	add("register", g.Register != NoRows, fmt.Sprintf("%q", g.Register))
	add("monitor", g.Monitor != NoRows, fmt.Sprintf("%q", g.Monitor))
	add("within", g.Within.Each, `"each"`)
	add("within", g.Within.Codes != nil, quotedList(g.Within.Codes))
	add("across", g.Across, "true")
	return text + g.formatKeys() + "}"
}

func quotedWords[T any](list []T) string {
	words := make([]string, len(list))
	for i, one := range list {
		words[i] = fmt.Sprint(one)
	}
	return quotedList(words)
}
