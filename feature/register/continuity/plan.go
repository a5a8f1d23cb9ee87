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

// inputs holds everything that a plan is made from.
type inputs struct {
	report.Language
	now  time.Time
	book *book.Book
	// scope and site limit the plan as the reader has requested. site is "" for all sites.
	// customers are the codes of the customers that the reader may see.
	scope     book.Scope
	site      string
	customers []string
	// isAdmin and seesAllCustomers describe the reader.
	isAdmin, seesAllCustomers bool
	// needsRecoveryKey says that no admin's key would survive the loss of the controllers.
	needsRecoveryKey bool

	// cached holds the controllers' last answers.
	cached  *continuityv1.Kept
	secrets []*continuityv1.Secret
	// freshness maps the name of each part of the input, such as backupsPart, to its freshness.
	freshness map[string]*registerv1.Freshness
}

// plan holds the state of a continuity plan while it is being put together.
type plan struct {
	inputs
	response *continuityv1.ContinuityPlan
	graph    impact.Graph
	// critical is the set of the components that are marked as critical, and of all components that
	// they need.
	critical map[*book.Row]bool
	// backupStores maps a machine to the machines that hold its backups.
	backupStores map[*book.Row][]*book.Row
	// recoverFirst is like critical, but also includes the backup stores of those components, and
	// the stores' own prerequisites.
	recoverFirst map[*book.Row]bool
}

// chapter is the part of a plan for one customer. The general chapter, which is about all
// customers, has no title.
type chapter struct {
	*plan
	customer, title string
	// rows maps a table's name to the customer's rows in that table, sorted. Retired and lost
	// components are left out.
	rows map[string][]*book.Row
	// sites maps the siteKey of each of the customer's sites to the site's name.
	sites map[string]string
	// steps lists the components in the order of recovery.
	steps []recoveryStep
	// hasPhoneGap is the set of people whose missing phone number has been reported already.
	hasPhoneGap map[*book.Row]bool
}

// composePlan works out the plan: first the general chapter, and then a chapter for each customer.
func composePlan(in inputs) (*continuityv1.ContinuityPlan, error) {
	p := &plan{inputs: in, response: &continuityv1.ContinuityPlan{Parts: in.freshness}, graph: impact.Graph{Book: in.book}}

	var markedCritical []*book.Row
	for r := range in.book.Rows(book.Components) {
		if impact.IsCritical(r) && !impact.IsGone(r) {
			markedCritical = append(markedCritical, r)
		}
	}
	p.findBackupStores()
	p.critical = reachableFrom(markedCritical, p.neededComponents)
	p.recoverFirst = reachableFrom(markedCritical, p.prerequisitesOf)

	general := &chapter{plan: p}
	general.writeFreshness()
	general.writeControllers()
	general.writeUpdates()

	siteFound := in.site == ""
	for _, c := range p.makeChapters() {
		if _, hasSite := c.sites[c.siteKey(in.site)]; in.site != "" && !hasSite {
			continue
		}
		siteFound = true
		c.steps = c.recoveryOrder()
		c.writeAccess()
		c.writeContacts()
		c.writeProviders()
		c.writeRecovery()
		c.writeBackups()
		c.writeBreakGlass()
		c.writeUpdates()
		c.writeRunbooks()
	}
	if !siteFound {
		return nil, fault.New(fault.NotFound, "the plan has no site %.70q", in.site).Try("warren continuity, which lists the sites").Says(fault.NoSuchName, in.site)
	}

	p.response.Sections = slices.DeleteFunc(p.response.Sections, func(s *continuityv1.Section) bool { return len(s.GetLines()) == 0 })
	slices.Sort(p.response.Sites)
	p.response.Sites = slices.Compact(p.response.Sites)
	return p.response, nil
}

// makeChapters returns a chapter for each customer in the scope, the provider's first, and adds
// their sites to the answer.
func (p *plan) makeChapters() (chapters []*chapter) {
	byCode := map[string]*chapter{}
	ensureChapter := func(code string) *chapter {
		if byCode[code] == nil {
			byCode[code] = &chapter{plan: p, customer: code, title: p.customerName(code), rows: map[string][]*book.Row{}, sites: map[string]string{}, hasPhoneGap: map[*book.Row]bool{}}
		}
		return byCode[code]
	}

	for _, code := range append([]string{""}, p.customers...) {
		if p.scope.Has(code) && p.book.Rights.Read.Has(code) {
			ensureChapter(code)
		}
	}

	for r := range p.book.RowsIn(p.scope, "") {
		c := ensureChapter(r.Customer)
		if !impact.IsGone(r) {
			c.rows[r.Table] = append(c.rows[r.Table], r)
		}
		// If a site is spelled in several ways, prefer a device's spelling to a runbook's.
		if site := siteOf(r); site != "" && (r.Facts != nil || r.Table == book.Runbooks && c.sites[c.siteKey(site)] == "") {
			c.sites[c.siteKey(site)] = site
		}
	}

	for _, code := range slices.Sorted(maps.Keys(byCode)) {
		c := byCode[code]
		for _, rows := range c.rows {
			impact.Sort(rows)
		}
		chapters = append(chapters, c)
		p.response.Sites = slices.AppendSeq(p.response.Sites, maps.Values(c.sites))
	}
	return chapters
}

// siteOf returns the site of a device or a runbook, and for any other row its location.
func siteOf(r *book.Row) string {
	return identity.ShortSite(cmp.Or(r.Facts.GetSite(), r.Get("site"), r.Get("location")), r.Customer)
}

// siteKey normalises a site's name, so that all its spellings give the same key.
func (c *chapter) siteKey(site string) string {
	return cmp.Or(trust.SiteLabel(identity.ShortSite(site, c.customer)), site)
}

// coversSite reports whether the plan is to include a site.
func (c *chapter) coversSite(site string) bool {
	return c.site == "" || c.siteKey(site) == c.siteKey(c.site)
}

func (in inputs) customerName(customer string) string {
	return cmp.Or(in.cached.GetCustomers()[customer].GetName(), customer, in.T("Own firm", "Eigene Firma"))
}

// wasRead reports whether a part of the input was ever fetched. The plan draws no conclusions from
// a part that never was.
func (in inputs) wasRead(part string) bool { return in.freshness[part].GetConfirmed() != 0 }

// formatTime formats a time in Unix milliseconds. It returns "" for 0.
func (in inputs) formatTime(unixMillis int64) string {
	if unixMillis == 0 {
		return ""
	}
	return time.UnixMilli(unixMillis).In(in.now.Location()).Format(in.T("2006-01-02 15:04 MST", "02.01.2006 15:04 MST"))
}

// formatAge formats a duration in whole days, hours or minutes.
func (in inputs) formatAge(d time.Duration) string {
	switch hours := int(d.Hours()); {
	case hours >= 48:
		return in.Count(hours/24, "day", "Tag", "Tage")
	case hours >= 2:
		return in.Count(hours, "hour", "Stunde", "Stunden")
	}
	return in.Count(max(1, int(d.Minutes())), "minute", "Minute", "Minuten")
}

// writeFreshness adds a warning with the age of each part that no controller has just confirmed,
// and a gap for each part that was never fetched.
func (c *chapter) writeFreshness() {
	for _, part := range []struct{ key, title string }{
		{registerPart, c.T("Register", "Register")},
		{secretsPart, c.T("Secrets", "Geheimnisse")},
		{customersPart, c.T("Customers' names and contacts", "Namen und Kontakte der Kunden")},
		{backupsPart, c.T("Backups and drills", "Datensicherungen und Übungen")},
		{updatesPart, c.T("Essential updates", "Unverzichtbare Updates")},
	} {
		switch freshness := c.freshness[part.key]; {
		case freshness.GetStale() == "":
		case freshness.GetConfirmed() == 0:
			c.addGap("unknown", part.key, nil, c.T("%s: this machine has never read them (%s).", "%s: auf diesem Gerät noch nie gelesen (%s).", part.title, freshness.GetStale()),
				c.T("Open the plan again while a controller answers.", "Öffnen Sie den Plan erneut, wenn ein Controller antwortet."))
		default:
			age := c.now.Sub(time.UnixMilli(freshness.GetConfirmed()))
			c.response.Warnings = append(c.response.Warnings, c.T("%s: this machine's copy of %s, %s old (%s).", "%s: Kopie dieses Geräts vom %s, %s alt (%s).",
				part.title, c.formatTime(freshness.GetConfirmed()), c.formatAge(age), freshness.GetStale()))
			if part.key == updatesPart {
				c.response.Warnings = append(c.response.Warnings, c.T("It is not known whether a crisis has begun since.", "Ob seither eine Krise begonnen hat, ist nicht bekannt."))
			}
		}
	}
}

// addGap records something that the plan lacks. The gap is about row, or about subject if row is
// nil.
func (c *chapter) addGap(kind, subject string, row *book.Row, text, remedy string) {
	g := &continuityv1.Gap{Kind: kind, Customer: c.customer, Subject: subject, Text: text, Remedy: remedy}
	if row != nil {
		g.Subject = row.Name()
		g.Row = row.ID.String()
	}
	c.response.Gaps = append(c.response.Gaps, g)
}

// column is a column of a section: its key, and its heading in both languages.
type column struct{ key, english, german string }

// addSection adds a table to the plan, and returns a function that adds a line to that table.
func (c *chapter) addSection(kind, title string, columns ...column) (addLine func(cells ...string)) {
	s := &continuityv1.Section{Kind: kind, Customer: c.customer, Chapter: c.title, Title: title}
	for _, col := range columns {
		s.Keys = append(s.Keys, col.key)
		s.Headings = append(s.Headings, c.T(col.english, col.german))
	}
	c.response.Sections = append(c.response.Sections, s)
	return func(cells ...string) { s.Lines = append(s.Lines, &continuityv1.Section_Line{Cells: cells}) }
}

// joinNonEmpty joins the texts that are not empty.
func joinNonEmpty(separator string, texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), separator)
}

// withRemarks returns a name, followed in brackets by the remarks that are not empty.
func withRemarks(name string, remarks ...string) string {
	if text := joinNonEmpty(", ", remarks...); text != "" {
		return name + " (" + text + ")"
	}
	return name
}

func joinNames(rows []*book.Row) string {
	names := make([]string, len(rows))
	for i, r := range rows {
		names[i] = r.Name()
	}
	return joinNonEmpty(", ", names...)
}
