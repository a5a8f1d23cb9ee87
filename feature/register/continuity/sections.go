package continuity

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// writeAccess lists for each site who holds the keys, and how to get to the hardware. If a site's
// own runbooks lack either, it is taken from the runbooks without a site.
func (c *chapter) writeAccess() {
	addLine := c.addSection("access", c.T("Getting to the hardware", "Zugang zur Hardware"),
		column{"site", "Site", "Standort"}, column{"key_holders", "Key holders", "Schlüssel haben"}, column{"access", "How to get there", "Zugang"})

	sites := slices.Sorted(maps.Values(c.sites))
	if len(sites) == 0 {
		sites = []string{""}
	}

	for _, site := range slices.DeleteFunc(sites, func(site string) bool { return !c.coversSite(site) }) {
		holders, directions := c.accessAt(site)
		generalHolders, generalDirections := c.accessAt("")
		directions = cmp.Or(directions, generalDirections)
		if len(holders) == 0 {
			holders = generalHolders
		}

		siteName := cmp.Or(site, c.title)
		var holderNames []string
		for _, person := range holders {
			holderNames = append(holderNames, withRemarks(person.Name(), person.Get("phone")))
			c.addPhoneGap(person)
		}
		if len(holders) > 0 || directions != "" || site != "" {
			addLine(site, joinNonEmpty(", ", holderNames...), directions)
		}

		if len(holders) == 0 {
			c.addGap("no_key_holder", site, nil, c.T("%s has no key holder.", "Für %s fehlt ein Schlüsselinhaber.", siteName),
				c.T("Name the key holders in a runbook of the site.", "Nennen Sie die Personen in einer Anleitung des Standorts."))
		}
		if directions == "" {
			c.addGap("no_access", site, nil, c.T("Nothing says how to get to the hardware of %s.", "Der Zugang zur Hardware von %s ist nicht beschrieben.", siteName),
				c.T("Describe the access in a runbook of the site.", "Beschreiben Sie den Zugang in einer Anleitung des Standorts."))
		}
	}
}

// accessAt returns the key holders and the directions that the runbooks of a site give.
func (c *chapter) accessAt(site string) (holders []*book.Row, directions string) {
	for _, r := range c.rows[book.Runbooks] {
		if c.siteKey(siteOf(r)) == c.siteKey(site) {
			holders = append(holders, c.book.Linked(r, "key_holders")...)
			directions = joinNonEmpty("\n", directions, r.Get("access"))
		}
	}
	impact.Sort(holders)
	return slices.Compact(holders), directions
}

// addPhoneGap adds a gap if a person has no phone number, because they cannot be reached while
// e-mail is down. It adds at most one gap for each person.
func (c *chapter) addPhoneGap(person *book.Row) {
	if person.Get("phone") == "" && !c.hasPhoneGap[person] {
		c.hasPhoneGap[person] = true
		c.addGap("no_phone", "", person, c.T("%s has no phone number.", "Für %s fehlt die Telefonnummer.", person.Name()),
			c.T("Enter it in the register.", "Tragen Sie sie im Register ein."))
	}
}

// writeContacts lists whom to call in an emergency.
func (c *chapter) writeContacts() {
	addLine := c.addSection("contacts", c.T("Contacts", "Kontakte"),
		column{"name", "Name", "Name"}, column{"role", "Role", "Rolle"}, column{"phone", "Phone", "Telefon"}, column{"email", "Mail", "E-Mail"}, column{"location", "Location", "Ort"})

	contact := c.cached.GetCustomers()[c.customer].GetContact()
	hasContact := contact != ""
	if hasContact {
		addLine(contact, c.T("The customer's contact", "Kontakt beim Kunden"), "", "", "")
	}
	for _, r := range c.rows[book.People] {
		if r.Get("emergency") == "yes" {
			hasContact = true
			addLine(r.Name(), r.Get("role"), r.Get("phone"), r.Get("email"), r.Get("location"))
			c.addPhoneGap(r)
		}
	}

	if !hasContact {
		c.addGap("no_contact", "", nil, c.T("There is nobody to call in an emergency.", "Für Notfälle ist niemand als Kontakt genannt."),
			c.T("Mark a person in the register as an emergency contact.", "Markieren Sie im Register eine Person als Notfallkontakt."))
	}
}

// writeProviders lists the vendors whose rows say how to engage them, and the vendors behind the
// steps of the recovery.
func (c *chapter) writeProviders() {
	addLine := c.addSection("providers", c.T("Providers", "Dienstleister"),
		column{"name", "Name", "Name"}, column{"contact", "Contact", "Kontakt"}, column{"account", "Account", "Kundennummer"},
		column{"contracts", "Contracts", "Verträge"}, column{"engage", "How to engage them", "Beauftragung"})

	// suppliers maps each vendor and contract behind the steps to whether something critical
	// depends on it. It includes the vendors of hardware: hardware runs without its vendor, but
	// needs the vendor for repairs.
	suppliers := map[*book.Row]bool{}
	var visit func(*book.Row, bool)
	visit = func(r *book.Row, isCritical bool) {
		for key, target := range c.book.Links(r) {
			wasCritical, seen := suppliers[target]
			supplies := key == "vendor" || key == "contract" || key == "needs" && target.Table != book.Components
			becomesCritical := isCritical && !wasCritical
			if supplies && (!seen || becomesCritical) {
				suppliers[target] = isCritical
				visit(target, isCritical)
			}
		}
	}

	for _, s := range c.steps {
		visit(s.row, c.critical[s.row])
	}
	for _, r := range c.rows[book.Vendors] {
		if _, seen := suppliers[r]; !seen && r.Get("engage") != "" {
			suppliers[r] = false
		}
	}

	vendors := slices.DeleteFunc(slices.Collect(maps.Keys(suppliers)), func(r *book.Row) bool { return r.Table != book.Vendors })
	impact.Sort(vendors)
	for _, vendor := range vendors {
		var contracts []string
		for _, link := range c.book.Backlinks(vendor) {
			// A vendor of the provider's also has contracts with other customers.
			if _, used := suppliers[link.Row]; link.Row.Table == book.Contracts && link.Key == "vendor" && (used || link.Row.Customer == c.customer) {
				contracts = append(contracts, withRemarks(link.Row.Name(), link.Row.Get("reference"), link.Row.Get("service_level"), link.Row.Get("contact")))
			}
		}
		slices.Sort(contracts)
		addLine(vendor.Name(), joinNonEmpty(", ", vendor.Get("contact"), vendor.Get("phone"), vendor.Get("email"), vendor.Get("website")), vendor.Get("account"), joinNonEmpty("; ", contracts...), vendor.Get("engage"))

		if suppliers[vendor] && (vendor.Get("engage") == "" || vendor.Get("phone")+vendor.Get("email")+vendor.Get("website") == "") {
			c.addGap("no_engagement", "", vendor, c.T("Something critical depends on %s, and the register does not say how to reach and engage them.",
				"Etwas Kritisches hängt von %s ab, aber Kontakt oder Beauftragung sind nicht beschrieben.", vendor.Name()),
				c.T("Enter a phone number and how to engage them.", "Tragen Sie Telefonnummer und Beauftragung ein."))
		}
	}
}

// writeBreakGlass lists the secrets that take several people to open. It shows their names, and
// never a password. It also adds gaps for the customer's secrets, for example if one can no longer
// be opened or is known to somebody who has left.
func (c *chapter) writeBreakGlass() {
	addLine := c.addSection("secrets", c.T("Break-glass secrets", "Notfall-Geheimnisse"),
		column{"name", "Name", "Name"}, column{"about", "For", "Für"}, column{"needs", "People needed", "Personen nötig"}, column{"holders", "Holders", "Anteile haben"})

	hasBreakGlass := false
	remedy := c.T("Enter a new password for it.", "Hinterlegen Sie ein neues Passwort.")
	for _, s := range c.secrets {
		if s.GetCustomer() != c.customer {
			continue
		}
		if s.GetNeeds() > 1 {
			hasBreakGlass = true
			addLine(s.GetName(), joinNonEmpty(", ", s.GetComponentName(), s.GetNote()), c.T("%d", "%d", s.GetNeeds()), strings.Join(s.GetReaders(), ", "))
		}

		if s.GetRecovery() == "replaced" {
			c.addGap("secret_old_key", s.GetName(), nil, c.T("The secret %s is sealed to a recovery key that was replaced.", "Das Geheimnis %s ist für einen ersetzten Wiederherstellungsschlüssel verschlüsselt.", s.GetName()),
				c.T("Seal it again with warren secrets set %s --recovery.", "Verschlüsseln Sie es neu mit warren secrets set %s --recovery.", s.GetName()))
		}
		// Readers lists only the readers who still have access. Needs is the number that it takes
		// to open the secret.
		if len(s.GetReaders()) < max(1, int(s.GetNeeds())) {
			remedy := remedy
			if s.GetRecovery() == "sealed" {
				remedy = c.T("Give it new readers with the recovery key.", "Geben Sie es mit dem Wiederherstellungsschlüssel für andere Personen frei.")
			}
			c.addGap("secret_locked", s.GetName(), nil, c.T("Too few people are left to open the secret %s.", "Das Geheimnis %s können zu wenige Personen öffnen.", s.GetName()), remedy)
		} else if exposedTo := strings.Join(s.GetExposedTo(), ", "); exposedTo != "" {
			c.addGap("secret_exposed", s.GetName(), nil, c.T("The secret %s is known to %s, whose access has ended.", "Das Geheimnis %s ist %s bekannt, deren Zugang beendet ist.", s.GetName(), exposedTo), remedy)
		}
	}

	// The provider's secrets are shown only to people who see all customers, so nobody else can
	// tell that there are none.
	lacksSecret := !hasBreakGlass && c.wasRead(secretsPart)
	if lacksSecret && (c.seesAllCustomers || c.customer != "") {
		c.addGap("no_break_glass", "", nil, c.T("There is no break-glass secret.", "Es gibt kein Notfall-Geheimnis."),
			c.T("Add a secret that needs two or more people.", "Legen Sie ein Geheimnis an, das mindestens zwei Personen braucht."))
	}
}

// writeRunbooks adds the text of the customer's runbooks. In a plan for one customer it also adds
// the provider's runbooks that are about a step of the recovery.
func (c *chapter) writeRunbooks() {
	runbooks := slices.DeleteFunc(slices.Clone(c.rows[book.Runbooks]), func(r *book.Row) bool { return siteOf(r) != "" && !c.coversSite(siteOf(r)) })
	for _, s := range c.steps {
		if c.scope.OneCustomer || s.row.Customer == c.customer {
			runbooks = append(runbooks, c.runbooksAbout(s.row)...)
		}
	}
	impact.Sort(runbooks)

	for _, r := range slices.Compact(runbooks) {
		reviewed := ""
		if day := r.Get("reviewed"); day != "" {
			reviewed = c.T("reviewed %s", "geprüft am %s", day)
		}

		addLine := c.addSection("runbook", withRemarks(c.T("Runbook %s", "Anleitung %s", r.Name()), siteOf(r), reviewed), column{"text", "Text", "Text"})
		for line := range strings.Lines(r.Get("text")) {
			if line = strings.TrimRight(line, " \r\n"); line != "" {
				addLine(line)
			}
		}
	}
}

func (c *chapter) runbooksAbout(r *book.Row) (runbooks []*book.Row) {
	for _, link := range c.book.Backlinks(r) {
		if link.Row.Table == book.Runbooks && link.Key == "about" && book.MayLink(c.customer, link.Row) {
			runbooks = append(runbooks, link.Row)
		}
	}
	impact.Sort(runbooks)
	return runbooks
}
