package policy

import (
	"fmt"
	"slices"
	"strings"

	"warren/mesh/identity"
)

// Shown is p without a word of what v hides. It has the same answers about dir and sources,
// which are what v shows. Groups are written out, tags and tests are left out, and a grant that
// is about hidden things alone keeps its place but has no selectors. One thing is lost: the verbs
// of a hidden customer's staff by a grant that also has packets. A nil p stays nil.
func (p *Policy) Shown(v Visibility, dir Directory, sources ...Source) *Policy {
	if p == nil {
		return nil
	}
	x := newIndex(dir)
	ofSource := selectingAny(sources)
	shows := func(code string) bool { return v.Customer(code) || x.customers[code] != nil }
	hidden := func(s Selector) bool {
		switch s.Kind {
		case Everyone, InRole:
			return false
		case OfCustomer:
			return !shows(s.Name)
		case Name, WithTag, AtSite, InGroup:
		}
		return x.targets(s).empty() && !ofSource(s) && (s.Kind != Name || !x.isTechnician(s.Name))
	}
	// people says that list names no machines, so that a hidden customer stands for its staff.
	shown := func(list []Selector, people bool) (out []Selector) {
		for _, s := range list {
			if s.Kind != InGroup && (s.Kind != OfCustomer || !people || shows(s.Name)) {
				out = append(out, s)
				continue
			}
			for t := range x.people(p, s).all() {
				out = append(out, Selector{Name: dir.Technicians[t].Name})
			}
		}
		return slices.DeleteFunc(out, hidden)
	}
	out := &Policy{boundaries: p.boundaries, newer: p.newer, recording: p.recording, byCode: map[string]int{}}
	for _, c := range p.Customers {
		if shows(c.Code) {
			out.byCode[c.Code], c.Technicians = len(out.Customers), shown(c.Technicians, true)
			out.Customers = append(out.Customers, c)
		}
	}
	for _, g := range p.Grants {
		g.Src, g.Dst = shown(g.Src, g.IP == nil), shown(g.Dst, false)
		g.Within.Codes = slices.DeleteFunc(slices.Clone(g.Within.Codes), func(code string) bool { return !shows(code) })
		if len(g.Src) == 0 || len(g.Dst) == 0 || g.Within.Codes != nil && len(g.Within.Codes) == 0 {
			g = Grant{Place: g.Place}
		}
		out.Grants = append(out.Grants, g)
	}
	return out
}

// Excerpt is the text of what applies to a technician in p, which comes from Shown. Without a
// technician it is what applies to the machine node. It is a policy, and says that it is an
// excerpt. p may be nil.
func (p *Policy) Excerpt(dir Directory, technician string, node identity.NodeID) []byte {
	if p == nil {
		p = &Policy{}
	}
	c := compileOn(p, newIndex(dir))
	t, isPerson := c.x.technicians[technician]
	d, isMember := c.x.byID[node]
	var b strings.Builder
	b.WriteString("// This is an excerpt: the grants that apply to you. Admins see the whole policy.\n{\n\t\"customers\": {\n")
	for _, customer := range p.Customers {
		listed := ""
		if isPerson && p.names(customer.Technicians, c.x.person(t)) {
			listed = `"technicians": ` + quotedList([]string{technician})
		}
		fmt.Fprintf(&b, "\t\t%q: {%s},\n", customer.Code, listed)
	}
	b.WriteString("\t},\n\t\"grants\": [\n")
	applies := newSet(len(p.Grants))
	for _, g := range c.grants {
		if isPerson && g.people.has(t) || isMember && (g.senders.has(d) || !isPerson && (g.receivers.has(d) || g.reached.has(d))) {
			applies.add(g.number)
		}
	}
	for i := range p.Grants {
		if g := &p.Grants[i]; applies.has(i) || isPerson && !p.rows(g, c.x.person(t)).None() {
			fmt.Fprintf(&b, "\t\t%s,\n", g.Text())
		}
	}
	b.WriteString("\t],\n}\n")
	return []byte(b.String())
}

// Text writes a grant as a policy would, on one line.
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
	add("clipboard", slices.Contains(g.Verbs, Control) && g.Clipboard != ClipboardIn|ClipboardOut, fmt.Sprintf("%q", g.Clipboard))
	add("record", g.Record == RecordIfPossible, "true")
	add("record", g.Record == RecordRequired, `"required"`)
	add("ip", g.IP != nil, quotedWords(g.IP))
	add("register", g.Register != NoRows, fmt.Sprintf("%q", g.Register))
	add("within", g.Within.Each, `"each"`)
	add("within", g.Within.Codes != nil, quotedList(g.Within.Codes))
	add("across", g.Across, "true")
	return text + g.keys() + "}"
}

func quotedWords[T any](list []T) string {
	words := make([]string, len(list))
	for i, one := range list {
		words[i] = fmt.Sprint(one)
	}
	return quotedList(words)
}
