package continuity

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// access says for each site who holds keys, and how to get to the hardware. Runbooks without a
// site stand in where a site's own do not tell.
func (c *chapter) access() {
	add := c.section("access", c.T("Getting to the hardware", "Zugang zur Hardware"),
		column{"site", "Site", "Standort"}, column{"key_holders", "Key holders", "Schlüssel haben"}, column{"access", "How to get there", "Zugang"})
	sites := slices.Sorted(maps.Values(c.sites))
	if len(sites) == 0 {
		sites = []string{""}
	}
	for _, site := range slices.DeleteFunc(sites, func(site string) bool { return !c.covers(site) }) {
		holders, way := c.accessAt(site)
		generalHolders, generalWay := c.accessAt("")
		way = cmp.Or(way, generalWay)
		if len(holders) == 0 {
			holders = generalHolders
		}
		name := cmp.Or(site, c.title)
		var reached []string
		for _, person := range holders {
			reached = append(reached, remark(person.Name(), person.Get("phone")))
			c.needsPhone(person)
		}
		if len(holders) > 0 || way != "" || site != "" {
			add(site, join(", ", reached...), way)
		}
		if len(holders) == 0 {
			c.gap("no_key_holder", site, nil, c.T("Nobody is named who holds keys to %s.", "Für %s ist niemand mit Schlüsseln genannt.", name),
				c.T("Name the key holders in a runbook of the site.", "Nennen Sie die Personen in einer Anleitung des Standorts."))
		}
		if way == "" {
			c.gap("no_access", site, nil, c.T("Nothing says how to get to the hardware of %s.", "Der Zugang zur Hardware von %s ist nicht beschrieben.", name),
				c.T("Describe the access in a runbook of the site.", "Beschreiben Sie den Zugang in einer Anleitung des Standorts."))
		}
	}
}

func (c *chapter) accessAt(site string) (holders []*book.Row, way string) {
	for _, r := range c.rows[book.Runbooks] {
		if c.label(siteOf(r)) == c.label(site) {
			holders = append(holders, c.book.Linked(r, "key_holders")...)
			way = join("\n", way, r.Get("access"))
		}
	}
	impact.Sort(holders)
	return slices.Compact(holders), way
}

// needsPhone names a person once who cannot be reached while mail is down.
func (c *chapter) needsPhone(person *book.Row) {
	if person.Get("phone") == "" && !c.phoneless[person] {
		c.phoneless[person] = true
		c.gap("no_phone", "", person, c.T("%s has no phone number.", "Für %s fehlt die Telefonnummer.", person.Name()),
			c.T("Enter it in the register.", "Tragen Sie sie im Register ein."))
	}
}

func (c *chapter) contacts() {
	add := c.section("contacts", c.T("Contacts", "Kontakte"),
		column{"name", "Name", "Name"}, column{"role", "Role", "Rolle"}, column{"phone", "Phone", "Telefon"}, column{"email", "Mail", "E-Mail"}, column{"location", "Location", "Ort"})
	contact := c.kept.GetCustomers()[c.customer].GetContact()
	found := contact != ""
	if found {
		add(contact, c.T("The customer's contact", "Kontakt beim Kunden"), "", "", "")
	}
	for _, r := range c.rows[book.People] {
		if r.Get("emergency") == "yes" {
			found = true
			add(r.Name(), r.Get("role"), r.Get("phone"), r.Get("email"), r.Get("location"))
			c.needsPhone(r)
		}
	}
	if !found {
		c.gap("no_contact", "", nil, c.T("There is nobody to call in an emergency.", "Für Notfälle ist niemand als Kontakt genannt."),
			c.T("Mark a person in the register as an emergency contact.", "Markieren Sie im Register eine Person als Notfallkontakt."))
	}
}

// providers are the vendors that say how to engage them, and those behind the steps of the recovery.
func (c *chapter) providers() {
	add := c.section("providers", c.T("Providers", "Dienstleister"),
		column{"name", "Name", "Name"}, column{"contact", "Contact", "Kontakt"}, column{"account", "Account", "Kundennummer"},
		column{"contracts", "Contracts", "Verträge"}, column{"engage", "How to engage them", "Beauftragung"})
	// Hardware runs without its vendor, but is repaired by them.
	critical := map[*book.Row]bool{}
	var visit func(*book.Row, bool)
	visit = func(r *book.Row, isCritical bool) {
		for key, to := range c.book.Links(r) {
			was, seen := critical[to]
			if supplies := key == "vendor" || key == "contract" || key == "needs" && to.Table != book.Components; supplies && (!seen || isCritical && !was) {
				critical[to] = isCritical
				visit(to, isCritical)
			}
		}
	}
	for _, s := range c.steps {
		visit(s.row, c.critical[s.row])
	}
	for _, r := range c.rows[book.Vendors] {
		if _, seen := critical[r]; !seen && r.Get("engage") != "" {
			critical[r] = false
		}
	}
	vendors := slices.DeleteFunc(slices.Collect(maps.Keys(critical)), func(r *book.Row) bool { return r.Table != book.Vendors })
	impact.Sort(vendors)
	for _, v := range vendors {
		var contracts []string
		for _, l := range c.book.Backlinks(v) {
			// A vendor of the provider's also has contracts with other customers.
			if _, used := critical[l.Row]; l.Row.Table == book.Contracts && l.Key == "vendor" && (used || l.Row.Customer == c.customer) {
				contracts = append(contracts, remark(l.Row.Name(), l.Row.Get("reference"), l.Row.Get("service_level"), l.Row.Get("contact")))
			}
		}
		slices.Sort(contracts)
		add(v.Name(), join(", ", v.Get("contact"), v.Get("phone"), v.Get("email"), v.Get("website")), v.Get("account"), join("; ", contracts...), v.Get("engage"))
		if critical[v] && (v.Get("engage") == "" || v.Get("phone")+v.Get("email")+v.Get("website") == "") {
			c.gap("no_engagement", "", v, c.T("Something critical depends on %s, and the register does not say how to reach and engage them.",
				"Etwas Kritisches hängt von %s ab, aber Kontakt oder Beauftragung sind nicht beschrieben.", v.Name()),
				c.T("Enter a phone number and how to engage them.", "Tragen Sie Telefonnummer und Beauftragung ein."))
		}
	}
}

// breakGlass lists the secrets that need several people by name, and never a password.
func (c *chapter) breakGlass() {
	add := c.section("secrets", c.T("Break-glass secrets", "Notfall-Geheimnisse"),
		column{"name", "Name", "Name"}, column{"about", "For", "Für"}, column{"needs", "People needed", "Personen nötig"}, column{"holders", "Holders", "Anteile haben"})
	found, change := false, c.T("Enter a new password for it.", "Hinterlegen Sie ein neues Passwort.")
	for _, s := range c.secrets {
		if s.GetCustomer() != c.customer {
			continue
		}
		if s.GetNeeds() > 1 {
			found = true
			add(s.GetName(), join(", ", s.GetComponentName(), s.GetNote()), c.T("%d", "%d", s.GetNeeds()), strings.Join(s.GetReaders(), ", "))
		}
		if len(s.GetReaders()) < max(1, int(s.GetNeeds())) {
			c.gap("secret_locked", s.GetName(), nil, c.T("Too few people are left to open the secret %s.", "Das Geheimnis %s können zu wenige Personen öffnen.", s.GetName()), change)
		} else if known := strings.Join(s.GetExposedTo(), ", "); known != "" {
			c.gap("secret_exposed", s.GetName(), nil, c.T("The secret %s is known to %s, whose access has ended.", "Das Geheimnis %s ist %s bekannt, deren Zugang beendet ist.", s.GetName(), known), change)
		}
	}
	if !found && c.known(secretsPart) && (c.seesAll || c.customer != "") {
		c.gap("no_break_glass", "", nil, c.T("There is no break-glass secret.", "Es gibt kein Notfall-Geheimnis."),
			c.T("Add a secret that needs two or more people.", "Legen Sie ein Geheimnis an, das mindestens zwei Personen braucht."))
	}
}

// runbooks prints those of the customer, and in a plan for one customer also the provider's that
// are about a step of the recovery.
func (c *chapter) runbooks() {
	all := slices.DeleteFunc(slices.Clone(c.rows[book.Runbooks]), func(r *book.Row) bool { return siteOf(r) != "" && !c.covers(siteOf(r)) })
	for _, s := range c.steps {
		if c.scope.Only || s.row.Customer == c.customer {
			all = append(all, c.runbooksAbout(s.row)...)
		}
	}
	impact.Sort(all)
	for _, r := range slices.Compact(all) {
		reviewed := ""
		if day := r.Get("reviewed"); day != "" {
			reviewed = c.T("reviewed %s", "geprüft am %s", day)
		}
		add := c.section("runbook", remark(c.T("Runbook %s", "Anleitung %s", r.Name()), siteOf(r), reviewed), column{"text", "Text", "Text"})
		for line := range strings.Lines(r.Get("text")) {
			if line = strings.TrimRight(line, " \r\n"); line != "" {
				add(line)
			}
		}
	}
}

func (c *chapter) runbooksAbout(r *book.Row) (out []*book.Row) {
	for _, l := range c.book.Backlinks(r) {
		if l.Row.Table == book.Runbooks && l.Key == "about" && book.MayLink(c.customer, l.Row) {
			out = append(out, l.Row)
		}
	}
	impact.Sort(out)
	return out
}
