package importer

import (
	"iter"
	"slices"
	"strings"
	"unicode"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/value"
)

// A column's target says how the column is read. It is either the key of a field of the table, or
// one of these constants.
const (
	targetID       = "id"
	targetCustomer = "customer"
	targetCurrency = "currency"
	targetExtra    = "extra"
	targetIgnored  = "-"
	targetSecret   = "secret"
	// The first and the last name are joined into one name. In a list of components that is the
	// holder's name. In other tables it is the name of the row.
	targetFirstName = "first_name"
	targetLastName  = "last_name"
)

// A role marks a column that is stored as an extra field, but that also helps to work out another
// value. For example, a warranty's start and length give its end.
const (
	roleWarrantyStart  = "warranty_start"
	roleWarrantyLength = "warranty_length"
	roleRenewalDate    = "renewal_date"
	roleRenewalFlag    = "renewal_flag"
	roleSeatHolder     = "seat_holder"
)

// roleType returns the type of the values in a column with the given role. It returns "" if target
// is not a role.
func roleType(target string) book.Type {
	switch target {
	case roleWarrantyStart, roleRenewalDate:
		return book.Date
	case roleWarrantyLength:
		return book.Period
	case roleRenewalFlag, roleSeatHolder:
		return book.Text
	}
	return ""
}

// headingMeaning says how to read a column with a known heading.
type headingMeaning struct {
	// target is a field's key, a target constant or a role.
	target string
	// rank decides between two columns with the same target. The lower rank wins.
	rank int
	// isTentative is true if the meaning applies only when the column's cells can be read as the
	// target field.
	isTentative bool
}

// vocabulary holds the headings that are known for one table.
type vocabulary struct {
	table book.Table
	// meanings maps a heading, in the form of normaliseText, to its meaning.
	meanings map[string]headingMeaning
}

// newVocabulary builds the vocabulary of a table. If a heading is listed more than once, its first
// meaning wins.
func newVocabulary(table book.Table) vocabulary {
	v := vocabulary{table, map[string]headingMeaning{}}
	add := func(target, heading string, rank int) {
		if _, taken := v.meanings[normaliseText(heading)]; !taken {
			v.meanings[normaliseText(heading)] = headingMeaning{target, rank, strings.HasSuffix(heading, "?")}
		}
	}

	for _, f := range table.Fields {
		if !f.Internal && f.Key != "owner" { // most spreadsheets mean a person by "Owner"
			add(f.Key, f.Key, 0)
		}
	}

	for target, headings := range parseWordLists(tableHeadings(table.Name) + commonHeadings) {
		if _, known := table.Field(target); known || roleType(target) != "" || slices.Contains([]string{targetID, targetCustomer, targetCurrency, targetFirstName, targetLastName}, target) {
			for i, heading := range headings {
				add(target, heading, i+1)
			}
		}
	}

	return v
}

// lookUpHeading returns the meaning of a heading, and whether the heading is known. It also
// recognises a heading with a unit or a remark, such as "Price in EUR" or "Serial (BIOS)", but
// gives that a worse rank.
func (v vocabulary) lookUpHeading(heading string) (headingMeaning, bool) {
	// The asset manager GLPI prefixes some headings with the name of a section of its form.
	glpiSections := []string{"financialandadministrativeinformation", "financialandadministrativeinformations", "finanzundverwaltungsinformationen"}
	if section, rest, found := strings.Cut(heading, " - "); found && slices.Contains(glpiSections, normaliseText(section)) {
		heading = rest
	}
	if m, ok := v.meanings[normaliseText(heading)]; ok || len(heading) > maxKeyBytes {
		return m, ok
	}

	if v.table.Name == book.Contracts && due.IsRenewalDate(heading) {
		return headingMeaning{target: roleRenewalDate, rank: 100}, true
	}

	// Recognise a heading that describes a cost, such as "Monthly fee".
	paidFor := parseRate(heading)
	currency, heading := value.CurrencyIn(heading) // this also drops brackets, if it finds a currency
	namesCost := paidFor.hasCostWord || currency != "" && (paidFor.months != 0 || paidFor.isTotal)
	if _, hasCost := v.table.Field("cost"); hasCost && namesCost {
		// A contract's total is the cost of its whole term, which no field holds.
		isTermTotal := paidFor.isTotal && paidFor.months == 0 && hasAnyWord(splitRateWords(heading), "contract vertrags")
		if paidFor.hasUnknownWord || paidFor.isUnusable || isTermTotal {
			return headingMeaning{}, false
		}
		return headingMeaning{target: "cost", rank: 100}, true
	}

	// Try the heading without its remark in brackets.
	if i := strings.IndexAny(heading, "(["); i > 0 {
		heading = heading[:i]
	}
	m, ok := v.meanings[normaliseText(heading)]
	if !ok {
		// Try the heading without its units. Only amounts and lengths of time can have a unit.
		m, ok = v.meanings[strings.Join(slices.DeleteFunc(splitWords(heading), isUnit), "")]
		takesUnit := value.OneOf(m.target, "cost notice term_months renews_months "+roleWarrantyLength) || m.target == "warranty_ends" && m.isTentative
		ok = ok && takesUnit
	}

	hasUnclearRate := m.target == "cost" && (paidFor.hasUnknownWord || paidFor.isUnusable)
	if !ok || hasUnclearRate {
		return headingMeaning{}, false
	}
	m.rank += 100
	return m, true
}

// isUnit reports whether a word of a heading is a unit of time, or a word such as "net" that
// qualifies an amount.
func isUnit(word string) bool {
	return len(word) > 1 && isTimeUnit(word) || monthsInPeriod(word, "") != 0 ||
		slices.Contains([]string{"in", "per", "pro", "je", "net", "gross", "netto", "brutto", "excl", "incl", "vat", "total"}, word)
}

// parseWordLists yields the key and the words of each line of the form "KEY: WORD, WORD".
func parseWordLists(text string) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		for line := range strings.Lines(text) {
			if key, list, ok := strings.Cut(strings.TrimSpace(line), ": "); ok && !yield(key, strings.Split(list, ", ")) {
				return
			}
		}
	}
}

// splitWords returns the runs of letters and digits in text, in lower case and with umlauts spelled
// out. It also changes "license" to "licence".
func splitWords(text string) []string {
	text = strings.ToLower(text)
	for _, pair := range [...][2]string{{"ä", "ae"}, {"ö", "oe"}, {"ü", "ue"}, {"ß", "ss"}, {"license", "licence"}} {
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// normaliseText returns text in lower case and without spaces and punctuation. Headings and the
// values of choice fields are compared in this form.
func normaliseText(text string) string { return strings.Join(splitWords(text), "") }

// hasAnyWord reports whether any of words occurs in list, which is separated by white space.
func hasAnyWord(words []string, list string) bool {
	for word := range strings.FieldsSeq(list) {
		if slices.Contains(words, word) {
			return true
		}
	}
	return false
}

// detectSecret reports whether a heading suggests a column of passwords or keys. isCertain is true
// if the heading can mean nothing else.
func detectSecret(table, heading string) (isSecret, isCertain bool) {
	words := splitWords(heading)
	normalised := strings.Join(words, "")

	// A heading such as "Password last changed" describes a secret, but its column holds none.
	if hasAnyWord(words, "changed expires expiry expiration last date age required enabled policy status escrowed type geaendert ablauf") {
		return false, false
	}

	for part := range strings.FieldsSeq(`password passwort passwoert kennwort kennwoert passphrase passcode licencekey productkey serialkey
		activationkey activationcode licencecode recoverykey recoverycode bitlockerkey apikey privatekey secretkey accesskey presharedkey
		softwarekey windowskey officekey cdkey registrationkey installationkey encryptionkey unlockcode bypasscode
		wifikey wlankey wpakey wpa2key wepkey networkkey wlanschluessel netzwerkschluessel snmpcommunity communitystring
		lizenzschluessel lizenzkey lizenzcode produktschluessel produktkey aktivierungsschluessel aktivierungscode wiederherstellungsschluessel`) {
		if strings.Contains(normalised, part) {
			return true, true
		}
	}

	if table == book.Contracts && (hasAnyWord(words, "key keys schluessel serial serials serialnumber seriennummer seriennr") || normalised == "sn") {
		return true, true // Snipe-IT calls a licence's key its serial number
	}
	return hasAnyWord(words, "pwd pw passwd secret pin puk psk otp totp token credentials zugangsdaten") || normalised == "key" || normalised == "pass", false
}

// isLicenceKey reports whether the heading of a secret column in a list of contracts means licence
// keys rather than passwords or PINs. Only licence keys get a fingerprint, because only they are
// too long to be guessed from it.
func isLicenceKey(heading string) bool {
	normalised := normaliseText(heading)
	if value.OneOf(normalised, "key keys schluessel sn") || strings.Contains(normalised, "seri") && !strings.Contains(normalised, "pass") {
		return true
	}

	for _, suffix := range []string{"key", "keys", "code", "schluessel"} {
		if kind, found := strings.CutSuffix(normalised, suffix); found && value.OneOf(kind, "licence lizenz product produkt activation aktivierungs software windows office cd registration installation") {
			return true
		}
	}
	return false
}

// commonHeadings lists the headings that are known in every table. Each line names a target and
// then its headings, from the best rank to the worst. A question mark makes a heading tentative
// (see headingMeaning). The lists of tableHeadings take precedence.
const commonHeadings = `
id: id, row id, warren id
customer: customer, client, kunde, mandant, tenant, entity, company, firma, customer name, client name, company name, organisation, organization, unternehmen, einheit, entität
currency: currency, währung
owner: owner?, managed by?, betreut von?
name: item name, bezeichnung, title, titel
note: notes, comment, comments, remark, remarks, bemerkung, bemerkungen, notiz, notizen, kommentar, kommentare, anmerkung, anmerkungen, hinweis, asset notes, description, beschreibung
reference: referenz, external id
vendor: supplier, lieferant, anbieter, provider, reseller, händler, vendor name, supplier name, vertragspartner, dienstleister, purchased from
manufacturer: hersteller, make, brand, marke, manufacturers, publisher, maker, device make, device manufacturer, system manufacturer
category: kategorie, type, typ, art
department: abteilung, dept, team, bereich
location: standort, locations, site, ort, default location, office, büro, physical location, site name, location name
cost: purchase cost, price, purchase price, preis, kosten, kaufpreis, anschaffungskosten, anschaffungspreis, anschaffungswert, einkaufspreis, costs, amount, betrag, fee, gebühr, value?, wert?
state: status, zustand, current status, device status, gerätestatus, status label, asset status, state name
email: email address, mail, e-mail-adresse, mailadresse, work email, primary email, emails, user principal name, upn
phone: phone number, telephone, telefon, telefonnummer, tel, work phone, business phone, rufnummer, mobile, mobile phone, mobile number, mobil, handy
contact: contact name, contact person, ansprechpartner, kontakt, account manager
due: due date, fällig, fällig am, fälligkeit, deadline, frist, return by, expected checkin, expected checkin date, rückgabe, rückgabe bis
about: betrifft
`

// tableHeadings returns the headings that are specific to one table, in the format of
// commonHeadings.
func tableHeadings(table string) string {
	switch table {
	case book.Components:
		return `
name: asset name, device name, computer name, item name, hostname, bezeichnung, gerätename, computername, rechnername, display name, component, komponente, device, gerät, asset, item, computer, host, machine, machine name, system name, agent name
tag: asset tag, inventory number, inventarnummer, inventarnr, inventory no, inventory tag, inventory id, asset number, asset no, asset id, tag number, tag no, invnr, inv no, anlagennummer, inventar, otherserial, barcode
serial: serial number, seriennummer, serial no, seriennr, serial nr, s/n, service tag, asset serial, device serial number, serial num
model: modell, model name, models, asset model, device model, modellbezeichnung, model number, model no, make model, make and model, system model
kind: monitoring type?
category: kategorie, asset type, asset type name, role, device role, type, typ, device type, gerätetyp, geräteart, art, types, chassis type
holder: checked out to email, primary user email address, primary user upn, user email, assigned to email, email, email address, assigned to, checked out to, checked out, assigned user, user, primary user, primary user display name, used by, employee, benutzer, nutzer, anwender, mitarbeiter, zugewiesen an, besitzer, herausgegeben an, full name, checked out to full name, checked out to name, assigned to name, assignee, issued to, given to, allocated to, loaned to, lent to, borrower, current user, custodian, employee name, ausgegeben an, verliehen an, ausgeliehen an, genutzt von, inhaber, mitarbeitername
first_name: checked out to first name
last_name: checked out to last name
bought: purchase date, kaufdatum, date of purchase, purchased, purchased on, date purchased, bought on, buy date, anschaffungsdatum, gekauft, gekauft am, einkaufsdatum, beschaffungsdatum, acquired, acquisition date, anschaffung datum, einkauf datum, anschaffung?
warranty_ends: warranty end, warranty expire, warranty expires, warranty expiry, warranty expiration, warranty end date, warranty expiry date, warranty expiration date, warranty until, end of warranty, garantie bis, garantieende, garantieablauf, ablauf der garantie, gewährleistung bis, warranty to, garantie ablaufdatum, gewährleistung ende, warranty date, warranty?, garantie?, gewährleistung?, guarantee?
warranty_start: warranty start, warranty start date, warranty starts, warranty begin, warranty from, garantiebeginn, garantiestart, garantie ab, garantie von
warranty_length: warranty length, warranty period, warranty duration, warranty term, garantiedauer, garantiezeit, garantielaufzeit, garantiemonate, garantiejahre, gewährleistungsdauer
contract: vertrag, contracts
needs: depends on, benötigt, hängt ab von
critical: kritisch
`
	case book.Contracts:
		return `
name: contract, contract name, vertrag, vertragsname, item name, licence, licence name, lizenz, software, software name, product, produkt, bezeichnung, service, subscription, leistung, application
start: start date, contract start, starts, begin, beginn, vertragsbeginn, startdatum, effective date, valid from, gültig ab, purchase date, purchased, date of purchase, kaufdatum, gekauft am, bought, term start, laufzeit von, laufzeitbeginn, from?, von?
expires: expiration date, expiry date, expiry, expiration, expire, expires on, end date, end, ends, contract end, valid until, valid to, ablaufdatum, ablauf, läuft ab, ende, enddatum, vertragsende, gültig bis, laufzeit bis, term end, contract end date, laufzeitende, until?, bis?
term_months: term, initial term, minimum term, contract term, duration, laufzeit, mindestlaufzeit, vertragslaufzeit, initial contract period, contract length, term length, contract duration, vertragsdauer, laufzeitmonate, laufzeitjahre
renews_months: renews for, renewal term, renewal period, verlängerung, verlängert sich um, verlängerung um, contract renewal period, verlängerungszeitraum, verlängerungsdauer, renews?, renewal?, auto renewal?, automatische verlängerung?
notice: notice period, kündigungsfrist, cancellation period, cancellation notice, kündigung?
cancelled: canceled, cancelled on, notice given, gekündigt am, gekündigt?
billed: billing, billing cycle, billing period, billing frequency, billing interval, payment frequency, invoice period, abrechnung, zahlungsweise, zahlweise, abrechnungszeitraum, zahlungsintervall, abrechnungsintervall, abrechnungszyklus, zahlungsrhythmus, payment interval, payment cycle, invoiced, frequency?, interval?, intervall?, turnus?
seats: total seats, licences, number of licences, lizenzen, anzahl lizenzen, plätze, arbeitsplätze, quantity, qty, anzahl, menge, stückzahl, number of seats, number of users, licence count, seat count, user count, lizenzanzahl, anzahl benutzer, anzahl nutzer, users?, total?
category: kategorie, type, contract type, vertragsart, typ, art
maintained: wartung?, maintenance?
service_level: sla
reference: contract number, contract no, vertragsnummer, vertragsnr, contract id, contract ref, contract reference, contract nr, agreement number, agreement no, subscription id, subscription number, reference number, ref, vertrags-id
seat_holder: email, email address, e-mail-adresse, mail, user, username, user email, full name, employee, person, holder, assigned to, assigned user, assignee, checked out to, used by, licensed to, licensed to name, licensed to email, benutzer, benutzername, nutzer, anwender, mitarbeiter, zugewiesen an, vorname, nachname, first name, last name
`
	case book.People:
		return `
name: full name, display name, employee name, employee, person, mitarbeiter, vollständiger name, anzeigename, contact name, contact
first_name: first name, given name, forename, vorname
last_name: last name, surname, family name, nachname, familienname
role: job title, title, position, rolle, funktion, stelle, tätigkeit, berufsbezeichnung, job
emergency: emergency contact?, notfallkontakt?
remote_days: remote days per week, home office days, homeoffice-tage, wfh days, days remote, homeoffice?
`
	case book.Vendors:
		return `
name: vendor, vendor name, supplier, supplier name, lieferant, anbieter, company, company name, firma, unternehmen, provider
website: url, web, webseite, homepage, web site
account: account number, account no, customer number, kundennummer, kundennr
`
	case book.Loans:
		return `
person: email, borrower, employee, user, mitarbeiter, ausgeliehen an, checked out to
component: asset tag, tag, inventarnummer, serial number, serial, asset, device, gerät, komponente
tracking: tracking number, sendungsnummer
address: adresse, anschrift, shipping address
`
	case book.Decisions:
		return `
name: decision, entscheidung
action: maßnahme, aktion
responsible: verantwortlich, zuständig
reason: grund, begründung
`
	}
	return ""
}

// choiceSynonyms returns the English and German words that other programs use for the choices of a
// field, in the format that parseWordLists reads.
func choiceSynonyms(table, fieldKey string) string {
	switch table + " " + fieldKey {
	case "components state":
		return `
in use: deployed, active, assigned, checked out, in service, in production, production, used, installed, online, offline, ready to deploy deployed, in benutzung, in betrieb, in verwendung, im einsatz, in gebrauch, aktiv, ausgegeben, herausgegeben, produktiv
in stock: ready to deploy, ready to deploy deployable, deployable, available, stock, spare, inventory, staged, storage, in storage, unassigned, auf lager, im lager, lager, verfügbar, reserve, einsatzbereit, frei, bereit zum herausgeben
ordered: on order, planned, pending, bestellt, geplant, ausstehend
in repair: repair, out for repair, out for diagnostics, broken, failed, faulty, defective, maintenance, rma, in reparatur, reparatur, defekt
retired: archived, disposed, decommissioned, decommissioning, broken not fixable, scrapped, sold, end of life, inactive, non-active, out of service, ausgemustert, ausgesondert, entsorgt, verkauft, archiviert, außer betrieb, stillgelegt, inaktiv
lost: stolen, lost/stolen, missing, verloren, gestohlen, vermisst
`
	case "components kind":
		return `
laptop: notebook, macbook, ultrabook, chromebook
desktop: pc, workstation, desktop pc, desktop computer, thin client, tower, arbeitsplatzrechner
server: virtual machine, vm, hypervisor, nas
phone: mobile phone, smartphone, mobile, iphone, voip phone, telefon, handy, mobiltelefon
tablet: ipad
network device: network, networking, network equipment, switch, switches, access switch, core switch, router, firewall, firewall/router, access point, netzwerk, netzwerkgerät
printer: drucker, copier, kopierer
hardware: monitor, display, scanner, dock, docking station, camera, ups, peripheral, bildschirm
software: application, anwendung, programm
service: saas, dienst
identity provider: idp
operation: business operation, geschäftsprozess
other: sonstiges, andere
`
	case "components automatable":
		return "yes: ja, true\npartly: partially, teilweise\nno: nein, false"
	case "contracts kind":
		return "contract: vertrag\nlicence: lizenz, software"
	case "contracts billed":
		return `
once: one-off, one-time, perpetual, upfront, einmalig
monthly: month, per month, 1 month, monatlich, monatliche, monat, pro monat, mtl
quarterly: quarter, per quarter, 3 months, vierteljährlich, quartalsweise, quartal, pro quartal
half-yearly: semi-annual, semi-annually, 6 months, halbjährlich, halbjahr
yearly: annual, annually, year, per year, per annum, p.a., 12 months, 1 year, jährlich, jährliche, jahr, pro jahr
`
	}
	return ""
}

// choicesBySynonym returns a map from each normalised word for one of a field's choices to that
// choice.
func choicesBySynonym(table string, f book.Field) map[string]string {
	choices := map[string]string{}
	for choice, synonyms := range parseWordLists(choiceSynonyms(table, f.Key)) {
		for _, word := range synonyms {
			choices[normaliseText(word)] = choice
		}
	}

	for _, choice := range f.Choices {
		choices[normaliseText(choice)] = choice
	}
	return choices
}

func isTimeUnit(word string) bool {
	_, err := value.ParsePeriod("1 " + word)
	return err == nil
}

// findTimeUnit returns the unit of time that a heading names, or "". An abbreviation of one letter
// counts only as the last of several words.
func findTimeUnit(heading string) string {
	words := splitWords(heading)
	for i, word := range words {
		for _, germanPrefix := range []string{"garantie", "laufzeit"} {
			word = strings.TrimPrefix(word, germanPrefix)
		}
		isUnambiguous := len(word) > 1 || i > 0 && i == len(words)-1
		if isTimeUnit(word) && isUnambiguous {
			return word
		}
	}
	return ""
}
