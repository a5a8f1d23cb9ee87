package continuity

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	continuityv1 "warren/api/warren/continuity/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/trust"
	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/fleet/report"
	"warren/mesh/identity"
	"warren/node/fault"
)

// inputs are all that a plan is made of.
type inputs struct {
	report.Language
	now  time.Time
	book *book.Book
	// scope and site are what was asked for, and customers the codes that the reader may see.
	scope     book.Scope
	site      string
	customers []string
	// seesAll says that no customer is hidden from the reader.
	admin, seesAll bool

	kept    *continuityv1.Kept
	secrets []*continuityv1.Secret
	parts   map[string]*registerv1.Freshness
}

// plan is a plan that is being put together.
type plan struct {
	inputs
	out   *continuityv1.ContinuityPlan
	graph impact.Graph
	// critical are the rows that are marked as critical, and all that they need.
	critical map[*book.Row]bool
	// stores are the machines that hold a machine's backups. first is critical with those stores.
	stores map[*book.Row][]*book.Row
	first  map[*book.Row]bool
}

// chapter is the part of a plan for one customer, or without a title for all.
type chapter struct {
	*plan
	customer, title string
	// rows are the customer's by table, each sorted. Components that are gone are left out.
	rows map[string][]*book.Row
	// sites are the names of the customer's sites, by their labels.
	sites map[string]string
	// steps are the order of recovery.
	steps []step
	// phoneless are the people whose missing number is a gap already.
	phoneless map[*book.Row]bool
}

func compose(in inputs) (*continuityv1.ContinuityPlan, error) {
	p := &plan{inputs: in, out: &continuityv1.ContinuityPlan{Parts: in.parts}, graph: impact.Graph{Book: in.book}}
	var marked []*book.Row
	for r := range in.book.Rows(book.Components) {
		if impact.Critical(r) && !impact.Gone(r) {
			marked = append(marked, r)
		}
	}
	p.findStores()
	p.critical, p.first = reached(marked, p.needs), reached(marked, p.after)
	all := &chapter{plan: p}
	all.ages()
	all.controllers()
	all.updates()
	found := in.site == ""
	for _, c := range p.chapters() {
		if _, has := c.sites[c.label(in.site)]; in.site != "" && !has {
			continue
		}
		found, c.steps = true, c.order()
		for _, write := range []func(){c.access, c.contacts, c.providers, c.recovery, c.backups, c.breakGlass, c.updates, c.runbooks} {
			write()
		}
	}
	if !found {
		return nil, fault.New(fault.NotFound, "the plan has no site %.70q", in.site).Try("warren continuity, which lists the sites")
	}
	p.out.Sections = slices.DeleteFunc(p.out.Sections, func(s *continuityv1.Section) bool { return len(s.GetLines()) == 0 })
	slices.Sort(p.out.Sites)
	p.out.Sites = slices.Compact(p.out.Sites)
	return p.out, nil
}

// chapters are those of the customers in the scope, the provider's first.
func (p *plan) chapters() (out []*chapter) {
	byCode := map[string]*chapter{}
	of := func(code string) *chapter {
		if byCode[code] == nil {
			byCode[code] = &chapter{plan: p, customer: code, title: p.nameOf(code), rows: map[string][]*book.Row{}, sites: map[string]string{}, phoneless: map[*book.Row]bool{}}
		}
		return byCode[code]
	}
	for _, code := range append([]string{""}, p.customers...) {
		if p.scope.Has(code) && p.book.Rights.Read.Has(code) {
			of(code)
		}
	}
	for r := range p.book.In(p.scope, "") {
		c := of(r.Customer)
		if !impact.Gone(r) {
			c.rows[r.Table] = append(c.rows[r.Table], r)
		}
		// A machine's spelling of a site wins over a runbook's.
		if site := siteOf(r); site != "" && (r.Facts != nil || r.Table == book.Runbooks && c.sites[c.label(site)] == "") {
			c.sites[c.label(site)] = site
		}
	}
	for _, code := range slices.Sorted(maps.Keys(byCode)) {
		c := byCode[code]
		for _, rows := range c.rows {
			impact.Sort(rows)
		}
		out = append(out, c)
		p.out.Sites = slices.AppendSeq(p.out.Sites, maps.Values(c.sites))
	}
	return out
}

// siteOf is the site of a device or a runbook, and otherwise a row's location.
func siteOf(r *book.Row) string {
	return identity.ShortSite(cmp.Or(r.Facts.GetSite(), r.Get("site"), r.Get("location")), r.Customer)
}

// label is the same for all spellings of a site's name.
func (c *chapter) label(site string) string {
	return cmp.Or(trust.SiteLabel(identity.ShortSite(site, c.customer)), site)
}

// covers tells whether a site is among those that were asked for.
func (c *chapter) covers(site string) bool { return c.site == "" || c.label(site) == c.label(c.site) }

func (in inputs) nameOf(customer string) string {
	return cmp.Or(in.kept.GetCustomers()[customer].GetName(), customer, in.T("Own firm", "Eigene Firma"))
}

// known tells whether a part was ever read. Of one that was not, nothing is concluded.
func (in inputs) known(part string) bool { return in.parts[part].GetConfirmed() != 0 }

// time is empty for 0.
func (in inputs) time(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).In(in.now.Location()).Format(in.T("2006-01-02 15:04 MST", "02.01.2006 15:04 MST"))
}

func (in inputs) span(d time.Duration) string {
	switch hours := int(d.Hours()); {
	case hours >= 48:
		return in.Count(hours/24, "day", "Tag", "Tage")
	case hours >= 2:
		return in.Count(hours, "hour", "Stunde", "Stunden")
	}
	return in.Count(max(1, int(d.Minutes())), "minute", "Minute", "Minuten")
}

// ages says how old the parts are that no controller has just confirmed.
func (c *chapter) ages() {
	for _, part := range [][2]string{
		{registerPart, c.T("Register", "Register")},
		{secretsPart, c.T("Secrets", "Geheimnisse")},
		{customersPart, c.T("Customers' names and contacts", "Namen und Kontakte der Kunden")},
		{backupsPart, c.T("Backups and drills", "Datensicherungen und Übungen")},
		{updatesPart, c.T("Essential updates", "Unverzichtbare Updates")},
	} {
		switch f := c.parts[part[0]]; {
		case f.GetStale() == "":
		case f.GetConfirmed() == 0:
			c.gap("unknown", part[0], nil, c.T("%s: this machine has never read them (%s).", "%s: auf diesem Gerät noch nie gelesen (%s).", part[1], f.GetStale()),
				c.T("Open the plan again while a controller answers.", "Öffnen Sie den Plan erneut, wenn ein Controller antwortet."))
		default:
			c.out.Warnings = append(c.out.Warnings, c.T("%s: this machine's copy of %s, %s old (%s).", "%s: Kopie dieses Geräts vom %s, %s alt (%s).",
				part[1], c.time(f.GetConfirmed()), c.span(c.now.Sub(time.UnixMilli(f.GetConfirmed()))), f.GetStale()))
			if part[0] == updatesPart {
				c.out.Warnings = append(c.out.Warnings, c.T("It is not known whether a crisis has begun since.", "Ob seither eine Krise begonnen hat, ist nicht bekannt."))
			}
		}
	}
}

// gap names something that the plan lacks. It is about a row, or else about the subject.
func (c *chapter) gap(kind, subject string, row *book.Row, text, remedy string) {
	g := &continuityv1.Gap{Kind: kind, Customer: c.customer, Subject: subject, Text: text, Remedy: remedy}
	if row != nil {
		g.Subject, g.Row = row.Name(), row.ID.String()
	}
	c.out.Gaps = append(c.out.Gaps, g)
}

// column is a key, and its heading in English and German.
type column [3]string

// section adds a table, and gives the function that adds a line to it.
func (c *chapter) section(kind, title string, columns ...column) (add func(cells ...string)) {
	s := &continuityv1.Section{Kind: kind, Customer: c.customer, Chapter: c.title, Title: title}
	for _, col := range columns {
		s.Keys = append(s.Keys, col[0])
		s.Headings = append(s.Headings, c.T(col[1], col[2]))
	}
	c.out.Sections = append(c.out.Sections, s)
	return func(cells ...string) { s.Lines = append(s.Lines, &continuityv1.Section_Line{Cells: cells}) }
}

// join leaves out empty words.
func join(separator string, words ...string) string {
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), separator)
}

// remark is a name, followed in brackets by those of the remarks that are not empty.
func remark(name string, remarks ...string) string {
	if text := join(", ", remarks...); text != "" {
		return name + " (" + text + ")"
	}
	return name
}

func names(rows []*book.Row) string {
	all := make([]string, len(rows))
	for i, r := range rows {
		all[i] = r.Name()
	}
	return join(", ", all...)
}
