package policy

import (
	"fmt"
	"slices"
	"time"

	"github.com/tailscale/hujson"

	"warren/mesh/identity/osuser"
)

// Level is a set of rights that a form can offer in one word. A higher one includes the lower.
type Level uint8

// The levels.
const (
	NoAccess Level = iota
	// Look is monitoring, and the screen when whoever is there agrees.
	Look
	// Support is terminals and screens, but not as root.
	Support
	// Full is every verb, also as root.
	Full
)

// grant is the level as a grant without selectors, as Parse would give it.
func (l Level) grant() Grant {
	const both = ClipboardIn | ClipboardOut
	switch l {
	case Look:
		return Grant{Verbs: []Verb{View, Ping}, Consent: true}
	case Support:
		return Grant{Verbs: []Verb{Shell, View, Control, Ping}, Users: []string{"*"}, Clipboard: both}
	case Full:
		return Grant{Verbs: Verbs(), Users: []string{"*", osuser.Root}, Clipboard: both}
	case NoAccess:
	}
	return Grant{}
}

// level is the one that a grant gives to one technician by name. It is NoAccess where the
// grant says anything else, so that a form has to leave it alone.
func (g *Grant) level() Level {
	if !g.plain() || g.Register != NoRows || g.Record != RecordNothing {
		return NoAccess
	}
	for l := Look; l <= Full; l++ {
		if o := l.grant(); slices.Equal(g.Verbs, o.Verbs) && slices.Equal(g.Users, o.Users) && g.Consent == o.Consent && g.Clipboard == o.Clipboard {
			return l
		}
	}
	return NoAccess
}

// Includes returns the highest level of which a grant gives all verbs and users, ignoring src and dst.
func (g *Grant) Includes() Level {
	for l := Full; l > NoAccess; l-- {
		wanted := l.grant()
		lacksVerb := slices.ContainsFunc(wanted.Verbs, func(v Verb) bool { return v != Ping && !slices.Contains(g.Verbs, v) })
		lacksUser := slices.ContainsFunc(wanted.Users, func(user string) bool { return !slices.Contains(g.Users, user) })
		if !lacksVerb && !lacksUser && (wanted.Consent || !g.Consent) {
			return l
		}
	}
	return NoAccess
}

// ClosedHosts names the adopted hosts of a customer on which a technician may open nothing.
func (c *Compiled) ClosedHosts(technician, code string) (names []string) {
	opens := func(v Verb) bool { return v != Ping }
	for i := range c.x.customers[code].all() {
		if r := c.x.resource(i); r != nil && r.Kind == Host && !slices.ContainsFunc(c.HostVerbs(technician, r.Site, r.Name), opens) {
			names = append(names, r.Name)
		}
	}
	return names
}

// access is level for the register, which a form gives by a grant of its own.
func (g *Grant) access() Access {
	if !g.plain() || g.Verbs != nil {
		return NoRows
	}
	return g.Register
}

// plain tells that a grant is for one technician by name, without packets, "within" or a start.
func (g *Grant) plain() bool {
	return len(g.Src) == 1 && g.Src[0].Kind == Name && g.IP == nil && !g.Within.confines() && g.From.IsZero()
}

// Everywhere tells that a grant is on every machine, of whichever customer.
func (g *Grant) Everywhere() bool {
	return !g.Within.confines() && slices.ContainsFunc(g.Dst, Selector{Kind: Everyone}.is)
}

// Cell is what one technician may do at one customer.
type Cell struct {
	Technician string
	// Customer is a code, or empty for "*": every machine, of whichever customer.
	Customer string
	// Level and Until are what SetCells can change. A zero Until is no end.
	Level Level
	Until time.Time
	// Register and RegisterUntil are the same for the customer's rows.
	Register      Access
	RegisterUntil time.Time
	// Others are the places in Policy.Grants of further grants that give the technician verbs
	// on some of it or its register, now or later. Those on "*" and on what belongs to no
	// customer stand in the cell without a customer.
	Others []int
}

func (c Cell) selector() Selector {
	if c.Customer == "" {
		return Selector{Kind: Everyone}
	}
	return Selector{Kind: OfCustomer, Name: c.Customer}
}

// Cells gives those that are not empty, by technician as in dir, then by customer. A nil p
// has none.
func (p *Policy) Cells(dir Directory, sources ...Source) (out []Cell) {
	if p == nil {
		return nil
	}
	c := compileOn(p, newIndex(dir))
	codes := append([]string{""}, c.within(Within{Each: true})...)
	grants := make([]map[string][]int, len(dir.Technicians))
	labels := labelsOfAll(sources)
	for i := range c.grants {
		g := &c.grants[i]
		if g.people.empty() || dir.Clock.Ended(g.Until) {
			continue
		}
		touched := c.touched(g, codes, labels)
		for t := range g.people.all() {
			if grants[t] == nil {
				grants[t] = map[string][]int{}
			}
			for _, code := range touched {
				grants[t][code] = append(grants[t][code], g.number)
			}
		}
	}
	for t, person := range dir.Technicians {
		rows := p.registerCells(c.x.person(t), dir.Clock)
		for _, code := range codes {
			if list := slices.Concat(grants[t][code], rows[code]); list != nil {
				slices.Sort(list)
				out = append(out, p.cell(Cell{Technician: person.Name, Customer: code}, slices.Compact(list)))
			}
		}
	}
	return out
}

// registerCells gives the grants of the register that belong in each of a technician's cells.
func (p *Policy) registerCells(who person, clock Clock) map[string][]int {
	out := map[string][]int{}
	for i := range p.Grants {
		if g := &p.Grants[i]; !clock.Ended(g.Until) {
			rows := p.rows(g, who)
			if rows.All {
				rows.Codes = []string{""}
			}
			for _, code := range rows.Codes {
				out[code] = append(out[code], i)
			}
		}
	}
	return out
}

// touched are the cells of a technician that a part of a grant belongs in.
func (c *Compiled) touched(g *compiled, codes []string, sources []labelled) (out []string) {
	named := customersIn(g.Dst)
	for _, l := range sources {
		named[l.code] = named[l.code] || slices.ContainsFunc(g.Dst, l.selectedBy)
	}
	everything := slices.ContainsFunc(g.Dst, Selector{Kind: Everyone}.is)
	if g.customer != "" {
		if everything || named[g.customer] || !g.targets.empty() {
			return []string{g.customer}
		}
		return nil
	}
	beyond := g.targets
	if everything {
		beyond = beyond.without(c.x.everyDevice)
	}
	for _, code := range codes[1:] {
		if named[code] || beyond.meets(c.x.customers[code]) {
			out = append(out, code)
		}
	}
	if everything || out == nil || named[""] || g.targets.meets(c.x.zones[""]) {
		out = append(out, "")
	}
	return out
}

// cell takes the level from the strongest of grants that a form can edit.
func (p *Policy) cell(c Cell, grants []int) Cell {
	own := -1
	register := -1
	for _, i := range grants {
		g := &p.Grants[i]
		if l := g.level(); l > c.Level && slices.ContainsFunc(g.Dst, c.selector().is) {
			own = i
			c.Level = l
			c.Until = g.Until
		}
		if a := g.access(); a > c.Register && slices.ContainsFunc(g.Dst, c.selector().is) {
			register = i
			c.Register = a
			c.RegisterUntil = g.Until
		}
	}
	c.Others = slices.DeleteFunc(grants, func(i int) bool { return i == own || i == register })
	return c
}

// SetCells gives a policy's text in which each cell has its Level and Register with their ends,
// in place of all that it had. A technician's customers of one level and end share a grant.
func SetCells(text []byte, cells ...Cell) ([]byte, error) {
	p, err := Parse(text)
	if err != nil {
		return nil, err
	}
	return edit(text, func(root *hujson.Object) error {
		// What each element of "grants" means but for its dst, which changes here.
		meaning := map[hujson.ValueTrimmed]*Grant{}
		for i := range p.Grants {
			meaning[asList(valueOf(root, "grants")).Elements[i].Value] = &p.Grants[i]
		}
		for _, c := range cells {
			if err := c.set(root, meaning); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c Cell) set(root *hujson.Object, meaning map[hujson.ValueTrimmed]*Grant) error {
	if c.Level > Full {
		return fmt.Errorf("there is no level %d", c.Level)
	}
	if c.Register > WriteRows {
		return fmt.Errorf("there is no access %d to the register", c.Register)
	}
	g := c.Level.grant()
	g.Until = c.Until
	if err := c.give(root, meaning, g, func(g *Grant) uint8 { return uint8(g.level()) }); err != nil {
		return err
	}
	return c.give(root, meaning, Grant{Register: c.Register, Period: Period{Until: c.RegisterUntil}}, func(g *Grant) uint8 { return uint8(g.access()) })
}

// give puts g in place of the cell's grants of its kind. rank tells those apart, and is 0 for
// other grants and for one that gives nothing.
func (c Cell) give(root *hujson.Object, meaning map[hujson.ValueTrimmed]*Grant, g Grant, rank func(*Grant) uint8) error {
	g.Src, g.Dst = []Selector{{Name: c.Technician}}, []Selector{c.selector()}
	var shared *hujson.Array
	dropElements(asList(valueOf(root, "grants")), func(v hujson.ValueTrimmed) bool {
		old, dst := meaning[v], asList(valueOf(asObject(v), "dst"))
		if rank(old) == 0 || old.Src[0].Name != c.Technician {
			return false
		}
		if rank(old) == rank(&g) && old.Until.Equal(g.Until) && shared == nil {
			shared = dst
			return false
		}
		return dropElements(dst, c.isNamedBy)
	})
	switch {
	case rank(&g) == 0:
	case shared == nil:
		if err := addGrant(root, g.Text()); err != nil {
			return err
		}
		list := asList(valueOf(root, "grants")).Elements
		meaning[list[len(list)-1].Value] = &g
	case !slices.ContainsFunc(shared.Elements, func(v hujson.Value) bool { return c.isNamedBy(v.Value) }):
		shared.Elements = append(shared.Elements, hujson.Value{BeforeExtra: hujson.Extra(" "), Value: hujson.String(c.selector().String())})
	}
	return nil
}

func (c Cell) isNamedBy(v hujson.ValueTrimmed) bool {
	s, ok := readSelector(wordOf(v), destination())
	return ok && s.is(c.selector())
}

// CustomersOf gives the codes of the customers of whom a destination selects something.
func (d Directory) CustomersOf(dst string) []string {
	s, ok := readSelector(dst, destination())
	if !ok {
		return nil
	}
	x := newIndex(d)
	targets := x.targets(s)
	return slices.DeleteFunc(x.codes, func(code string) bool { return !targets.meets(x.customers[code]) })
}
