package policy

import (
	"fmt"
	"slices"
	"time"

	"github.com/tailscale/hujson"

	"warren/mesh/identity/osuser"
)

// The access matrix is a form with a cell for each technician and customer, by which admins edit
// the policy without touching its text. A cell offers a Level of verbs (session rights), and access
// to the customer's rows in the register, the inventory of hardware and software. Cells reads the
// matrix from the grants, and SetCells writes it back. The form edits only grants of exactly the
// shape that it writes, and merely lists the others.

// Level is a set of rights that a cell offers as one choice. A higher level includes the lower
// ones.
type Level uint8

// The levels.
const (
	NoAccess Level = iota
	// Look allows monitoring, and viewing the screen if the person at the machine agrees.
	Look
	// Support allows terminals and screens, but not as root.
	Support
	// Full allows every verb, also as root.
	Full
)

// asGrant returns the level as a grant without selectors, as Parse would return it.
func (l Level) asGrant() Grant {
	const both = ClipboardIn | ClipboardOut
	switch l {
	case Look:
		return Grant{Verbs: []Verb{View, Ping}, Consent: true}
	case Support:
		return Grant{Verbs: []Verb{Shell, View, Control, Ping}, Users: []string{"*"}, Clipboard: both}
	case Full:
		return Grant{Verbs: Verbs(), Users: []string{"*", osuser.Root}, Clipboard: both}
	case NoAccess: // gives nothing
	}
	return Grant{}
}

// exactLevel returns the level that a grant gives to one named technician. It returns NoAccess if
// the grant says anything else, in which case a form must not edit it.
func (g *Grant) exactLevel() Level {
	if !g.isSimple() || g.Register != NoRows || g.Record == RecordRequired || g.Block || g.NoticeOptional {
		return NoAccess
	}

	for l := Look; l <= Full; l++ {
		o := l.asGrant()
		sameVerbsAndUsers := slices.Equal(g.Verbs, o.Verbs) && slices.Equal(g.Users, o.Users)
		if sameVerbsAndUsers && g.Consent == o.Consent && g.Clipboard == o.Clipboard {
			return l
		}
	}
	return NoAccess
}

// Includes returns the highest level of which a grant gives all verbs and users, ignoring src and
// dst.
func (g *Grant) Includes() Level {
	for l := Full; l > NoAccess; l-- {
		wanted := l.asGrant()
		lacksVerb := slices.ContainsFunc(wanted.Verbs, func(v Verb) bool { return v != Ping && !slices.Contains(g.Verbs, v) })
		lacksUser := slices.ContainsFunc(wanted.Users, func(user string) bool { return !slices.Contains(g.Users, user) })
		needsExtraConsent := g.Consent && !wanted.Consent
		if !lacksVerb && !lacksUser && !needsExtraConsent {
			return l
		}
	}
	return NoAccess
}

// ClosedHosts returns the names of a customer's hosts (named LAN addresses behind a gateway) on
// which a technician has no verb other than ping.
func (c *Compiled) ClosedHosts(technician, code string) (names []string) {
	opens := func(v Verb) bool { return v != Ping }
	for i := range c.index.customers[code].all() {
		if r := c.index.resourceAt(i); r != nil && r.Kind == Host && !slices.ContainsFunc(c.HostVerbs(technician, r.Site, r.Name), opens) {
			names = append(names, r.Name)
		}
	}
	return names
}

// exactAccess returns the access to the register that a grant gives to one named technician. It
// returns NoRows if the grant says anything else, since the form gives that access by its own
// grant.
func (g *Grant) exactAccess() Access {
	if !g.isSimple() || g.Verbs != nil {
		return NoRows
	}
	return g.Register
}

// isSimple reports whether a grant is for one named technician, without "ip", "monitor", "within" or "from".
func (g *Grant) isSimple() bool {
	if len(g.Src) != 1 || g.Src[0].Kind != Name {
		return false
	}
	return g.IP == nil && g.Monitor == NoRows && !g.Within.isSet() && g.From.IsZero()
}

// Everywhere reports whether a grant covers every machine of every customer.
func (g *Grant) Everywhere() bool {
	return !g.Within.isSet() && slices.ContainsFunc(g.Dst, Selector{Kind: Everyone}.sameAs)
}

// Cell is a cell of the access matrix: the rights of one technician at one customer.
type Cell struct {
	Technician string
	// Customer is a code, or empty for "*", which is every machine of every customer.
	Customer string
	// Level, Until and Recorded can be changed with SetCells. A zero Until means no end.
	Level    Level
	Until    time.Time
	Recorded bool
	// Register is the access to the customer's rows in the register, which ends at RegisterUntil.
	Register      Access
	RegisterUntil time.Time
	// Others has the indexes in Policy.Grants of further grants that give the technician rights on
	// some of the customer's machines or on its register, now or later. Grants on "*", and on
	// things that belong to no customer, are listed in the cell without a customer.
	Others []int
}

func (c Cell) dstSelector() Selector {
	if c.Customer == "" {
		return Selector{Kind: Everyone}
	}
	return Selector{Kind: OfCustomer, Name: c.Customer}
}

// Cells returns the cells that are not empty, ordered by technician as in dir, then by customer. A
// nil p has none. sources are the polling targets for agentless devices, which grants select too.
func (p *Policy) Cells(dir Directory, sources ...Source) (out []Cell) {
	if p == nil {
		return nil
	}

	c := compileOn(p, newIndex(dir))
	codes := append([]string{""}, c.codesWithin(Within{Each: true})...)
	grants := make([]map[string][]int, len(dir.Technicians))
	labels := labelsOfAll(sources)
	// Collect the grants of verbs, by technician and customer.
	for i := range c.grants {
		g := &c.grants[i]
		if g.technicians.isEmpty() || dir.Clock.Ended(g.Until) {
			continue
		}

		touched := c.affectedCustomers(g, codes, labels)
		for t := range g.technicians.all() {
			if grants[t] == nil {
				grants[t] = map[string][]int{}
			}
			for _, code := range touched {
				grants[t][code] = append(grants[t][code], g.number)
			}
		}
	}

	// Add the grants of the register and the monitoring, and build the cells.
	for t, person := range dir.Technicians {
		rows := p.areaCells(c.index.personAt(t), dir.Clock)
		for _, code := range codes {
			if list := slices.Concat(grants[t][code], rows[code]); list != nil {
				slices.Sort(list)
				out = append(out, p.fillCell(Cell{Technician: person.Name, Customer: code}, slices.Compact(list)))
			}
		}
	}
	return out
}

// areaCells returns the indexes of a technician's grants of the areas, by customer code.
func (p *Policy) areaCells(who person, clock Clock) map[string][]int {
	out := map[string][]int{}
	for i := range p.Grants {
		if g := &p.Grants[i]; !clock.Ended(g.Until) {
			owners := p.grantedOwners(registerArea, g, who)
			owners.add(p.grantedOwners(monitorArea, g, who))
			if owners.All {
				owners.Codes = []string{""}
			}
			for _, code := range owners.Codes {
				out[code] = append(out[code], i)
			}
		}
	}
	return out
}

// affectedCustomers returns the customer codes of the cells that a compiled grant belongs in.
// codes has "" followed by all customers' codes.
func (c *Compiled) affectedCustomers(g *compiledGrant, codes []string, sources []labelledSource) (out []string) {
	named := customersIn(g.Dst)
	for _, l := range sources {
		named[l.code] = named[l.code] || slices.ContainsFunc(g.Dst, l.selectedBy)
	}

	everything := slices.ContainsFunc(g.Dst, Selector{Kind: Everyone}.sameAs)
	if g.customer != "" { // "within" confines it to this customer
		if everything || named[g.customer] || !g.targets.isEmpty() {
			return []string{g.customer}
		}
		return nil
	}

	// Devices that "*" selects do not put the grant into every customer's cell.
	specificTargets := g.targets
	if everything {
		specificTargets = specificTargets.without(c.index.everyDevice)
	}
	for _, code := range codes[1:] {
		if named[code] || specificTargets.overlaps(c.index.customers[code]) {
			out = append(out, code)
		}
	}

	// The cell "" takes grants on "*", on no customer at all, or on the provider's own things.
	isGeneral := everything || out == nil
	if isGeneral || named[""] || g.targets.overlaps(c.index.zones[""]) {
		out = append(out, "")
	}
	return out
}

// fillCell takes the cell's level and access from the strongest grants that a form can edit, and
// lists the remaining grants in Others.
func (p *Policy) fillCell(c Cell, grants []int) Cell {
	levelGrant := -1
	accessGrant := -1
	for _, i := range grants {
		g := &p.Grants[i]
		namesCell := slices.ContainsFunc(g.Dst, c.dstSelector().sameAs)
		isRecorded := g.Record == RecordIfPossible
		if l := g.exactLevel(); namesCell && l > NoAccess && (l > c.Level || l == c.Level && isRecorded) {
			levelGrant = i
			c.Level = l
			c.Until = g.Until
			c.Recorded = isRecorded
		}
		if a := g.exactAccess(); a > c.Register && namesCell {
			accessGrant = i
			c.Register = a
			c.RegisterUntil = g.Until
		}
	}

	c.Others = slices.DeleteFunc(grants, func(i int) bool { return i == levelGrant || i == accessGrant })
	return c
}

// SetCells returns a policy's text in which each cell has the given Level and Register, with their
// end times, instead of its previous ones. A technician's customers with the same level and end
// share a grant.
func SetCells(text []byte, cells ...Cell) ([]byte, error) {
	p, err := Parse(text)
	if err != nil {
		return nil, err
	}

	return editText(text, func(root *hujson.Object) error {
		// parsed maps each element of "grants" to its Grant. Dst is not updated as the text
		// changes.
		parsed := map[hujson.ValueTrimmed]*Grant{}
		for i := range p.Grants {
			parsed[asList(valueOf(root, "grants")).Elements[i].Value] = &p.Grants[i]
		}
		for _, c := range cells {
			if err := c.writeGrants(root, parsed); err != nil {
				return err
			}
		}
		return nil
	})
}

// writeGrants writes the cell into the policy's syntax tree: its level, and then its register
// access.
func (c Cell) writeGrants(root *hujson.Object, parsed map[hujson.ValueTrimmed]*Grant) error {
	if c.Level > Full {
		return fmt.Errorf("there is no level %d", c.Level)
	}
	if c.Register > WriteRows {
		return fmt.Errorf("there is no access %d to the register", c.Register)
	}

	g := c.Level.asGrant()
	g.Until = c.Until
	if c.Recorded {
		g.Record = RecordIfPossible
	}
	if err := c.replaceGrants(root, parsed, g, func(g *Grant) uint8 { return uint8(g.exactLevel()) }); err != nil {
		return err
	}
	return c.replaceGrants(root, parsed, Grant{Register: c.Register, Period: Period{Until: c.RegisterUntil}}, func(g *Grant) uint8 { return uint8(g.exactAccess()) })
}

// strongestRank returns the highest rank among the technician's grants that name the cell.
func (c Cell) strongestRank(parsed map[hujson.ValueTrimmed]*Grant, rank func(*Grant) uint8) (strongest uint8) {
	for _, g := range parsed {
		if g != nil && rank(g) > strongest && g.Src[0].Name == c.Technician && slices.ContainsFunc(g.Dst, c.dstSelector().sameAs) {
			strongest = rank(g)
		}
	}
	return strongest
}

// replaceGrants replaces the cell's grants of one kind with g. rank returns the level or access of
// a grant of that kind, and 0 for other grants and for a grant that gives nothing.
func (c Cell) replaceGrants(root *hujson.Object, parsed map[hujson.ValueTrimmed]*Grant, g Grant, rank func(*Grant) uint8) error {
	g.Src = []Selector{{Name: c.Technician}}
	g.Dst = []Selector{c.dstSelector()}

	// Take the customer out of the technician's grants of this kind, and drop those left empty. One
	// grant with the wanted rank, end and recording is spared, and its "dst" is reused.
	var reusedDst *hujson.Array
	strongest := c.strongestRank(parsed, rank)
	dropElements(asList(valueOf(root, "grants")), func(v hujson.ValueTrimmed) bool {
		old := parsed[v]
		dst := asList(valueOf(asObject(v), "dst"))
		if rank(old) == 0 || old.Src[0].Name != c.Technician {
			return false
		}
		if old.Record == RecordIfPossible && rank(old) < strongest {
			return false // it is among the cell's Others, and goes on recording
		}
		if rank(old) == rank(&g) && old.Until.Equal(g.Until) && old.Record == g.Record && reusedDst == nil {
			reusedDst = dst
			return false
		}
		return dropElements(dst, c.isNamedBy)
	})

	switch {
	case rank(&g) == 0: // the cell gives nothing, so there is nothing to add
	case reusedDst == nil:
		if err := addGrant(root, g.Text()); err != nil {
			return err
		}
		list := asList(valueOf(root, "grants")).Elements
		parsed[list[len(list)-1].Value] = &g
	case !slices.ContainsFunc(reusedDst.Elements, func(v hujson.Value) bool { return c.isNamedBy(v.Value) }):
		reusedDst.Elements = append(reusedDst.Elements, hujson.Value{BeforeExtra: hujson.Extra(" "), Value: hujson.String(c.dstSelector().String())})
	}
	return nil
}

func (c Cell) isNamedBy(v hujson.ValueTrimmed) bool {
	s, ok := readSelector(asString(v), destinationSide())
	return ok && s.sameAs(c.dstSelector())
}

// CustomersOf returns the codes of the customers that own anything that a destination selects.
func (d Directory) CustomersOf(dst string) []string {
	s, ok := readSelector(dst, destinationSide())
	if !ok {
		return nil
	}

	x := newIndex(d)
	targets := x.selectTargets(s)
	return slices.DeleteFunc(x.codes, func(code string) bool { return !targets.overlaps(x.customers[code]) })
}
