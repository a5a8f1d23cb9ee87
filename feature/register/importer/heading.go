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

// The targets that a column can have, apart from the fields of its table.
const (
	asID       = "id"
	asCustomer = "customer"
	asCurrency = "currency"
	asExtra    = "extra"
	asNothing  = "-"
	asSecret   = "secret"
	// Two columns together give one name. In a list of components it is the holder's name, and
	// otherwise the row's own.
	asFirstName = "first_name"
	asLastName  = "last_name"
)

// The roles of extra fields from which another value is worked out.
const (
	asWarrantyStart  = "warranty_start"
	asWarrantyLength = "warranty_length"
	asRenewalDate    = "renewal_date"
	asRenewalFlag    = "renewal_flag"
	asSeatHolder     = "seat_holder"
)

// roleType returns the type as which the cells of a role are read, or "" for a target that is no
// role.
func roleType(target string) book.Type {
	switch target {
	case asWarrantyStart, asRenewalDate:
		return book.Date
	case asWarrantyLength:
		return book.Period
	case asRenewalFlag, asSeatHolder:
		return book.Text
	}
	return ""
}

// meaning is what a heading stands for.
type meaning struct {
	// field is a field's key, another target or a role.
	field string
	// rank decides between two columns for one field: the lower wins.
	rank int
	// doubtful says that the heading counts only if the column's cells can be read as the field.
	doubtful bool
}

// vocabulary has the meanings of a table's headings.
type vocabulary struct {
	table book.Table
	// known maps the bare form of a heading to its meaning.
	known map[string]meaning
}

// vocabularyOf builds the vocabulary of a table. A heading keeps the first meaning that it is
// given.
func vocabularyOf(table book.Table) vocabulary {
	v := vocabulary{table, map[string]meaning{}}
	add := func(field, heading string, rank int) {
		if _, taken := v.known[bareForm(heading)]; !taken {
			v.known[bareForm(heading)] = meaning{field, rank, strings.HasSuffix(heading, "?")}
		}
	}
	for _, f := range table.Fields {
		if !f.Internal && f.Key != "owner" { // most spreadsheets mean a person by "Owner"
			add(f.Key, f.Key, 0)
		}
	}
	for field, headings := range parseWordLists(tableHeadings(table.Name) + commonHeadings) {
		if _, known := table.Field(field); known || roleType(field) != "" || slices.Contains([]string{asID, asCustomer, asCurrency, asFirstName, asLastName}, field) {
			for i, heading := range headings {
				add(field, heading, i+1)
			}
		}
	}
	return v
}

// lookup returns the meaning of a heading. It also knows a heading with a unit or a remark, such as
// "Price in EUR" or "Serial (BIOS)", which gets a worse rank.
func (v vocabulary) lookup(heading string) (meaning, bool) {
	// GLPI puts the name of a form's section before some headings.
	glpiSections := []string{"financialandadministrativeinformation", "financialandadministrativeinformations", "finanzundverwaltungsinformationen"}
	if section, rest, found := strings.Cut(heading, " - "); found && slices.Contains(glpiSections, bareForm(section)) {
		heading = rest
	}
	if m, ok := v.known[bareForm(heading)]; ok || len(heading) > maxKey {
		return m, ok
	}
	if v.table.Name == book.Contracts && due.IsRenewalDate(heading) {
		return meaning{field: asRenewalDate, rank: 100}, true
	}
	paidFor := rateOf(heading)
	currency, heading := value.CurrencyIn(heading) // this also drops brackets, if it finds a currency
	namesCost := paidFor.namesCost || currency != "" && (paidFor.months != 0 || paidFor.total)
	if _, hasCost := v.table.Field("cost"); hasCost && namesCost {
		// A contract's total is the cost of its whole term, which no field holds.
		ofTerm := paidFor.total && paidFor.months == 0 && hasAny(rateWords(heading), "contract vertrags")
		if paidFor.unknown || paidFor.unusable || ofTerm {
			return meaning{}, false
		}
		return meaning{field: "cost", rank: 100}, true
	}
	if i := strings.IndexAny(heading, "(["); i > 0 {
		heading = heading[:i]
	}
	m, ok := v.known[bareForm(heading)]
	if !ok {
		// Try the heading without its units, which only amounts and lengths of time have.
		m, ok = v.known[strings.Join(slices.DeleteFunc(splitWords(heading), isUnit), "")]
		takesUnit := value.OneOf(m.field, "cost notice term_months renews_months "+asWarrantyLength) || m.field == "warranty_ends" && m.doubtful
		ok = ok && takesUnit
	}
	hasUnclearRate := m.field == "cost" && (paidFor.unknown || paidFor.unusable)
	if !ok || hasUnclearRate {
		return meaning{}, false
	}
	m.rank += 100
	return m, true
}

// isUnit reports whether a word of a heading is a unit of time, or qualifies an amount as "net"
// does.
func isUnit(word string) bool {
	return len(word) > 1 && isTimeUnit(word) || monthsOf(word, "") != 0 ||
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
// out. It spells "license" as "licence".
func splitWords(text string) []string {
	text = strings.ToLower(text)
	for _, pair := range [...][2]string{{"ä", "ae"}, {"ö", "oe"}, {"ü", "ue"}, {"ß", "ss"}, {"license", "licence"}} {
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// bareForm returns text without letter case, spacing and punctuation. Headings and choices are
// compared in this form.
func bareForm(text string) string { return strings.Join(splitWords(text), "") }

// hasAny reports whether any of words is in a list that is separated by white space.
func hasAny(words []string, list string) bool {
	for word := range strings.FieldsSeq(list) {
		if slices.Contains(words, word) {
			return true
		}
	}
	return false
}

// secrecy reports whether a heading announces passwords or keys, and whether it can mean nothing
// else.
func secrecy(table, heading string) (secret, certain bool) {
	words := splitWords(heading)
	whole := strings.Join(words, "")
	if hasAny(words, "changed expires expiry expiration last date age required enabled policy status escrowed type geaendert ablauf") {
		return false, false
	}
	for part := range strings.FieldsSeq(`password passwort passwoert kennwort kennwoert passphrase passcode licencekey productkey serialkey
		activationkey activationcode licencecode recoverykey recoverycode bitlockerkey apikey privatekey secretkey accesskey presharedkey
		softwarekey windowskey officekey cdkey registrationkey installationkey encryptionkey unlockcode bypasscode
		wifikey wlankey wpakey wpa2key wepkey networkkey wlanschluessel netzwerkschluessel snmpcommunity communitystring
		lizenzschluessel lizenzkey lizenzcode produktschluessel produktkey aktivierungsschluessel aktivierungscode wiederherstellungsschluessel`) {
		if strings.Contains(whole, part) {
			return true, true
		}
	}
	if table == book.Contracts && (hasAny(words, "key keys schluessel serial serials serialnumber seriennummer seriennr") || whole == "sn") {
		return true, true // Snipe-IT calls a licence's key its serial number
	}
	return hasAny(words, "pwd pw passwd secret pin puk psk otp totp token credentials zugangsdaten") || whole == "key" || whole == "pass", false
}

// isLicenceKey reports whether a secret column of contracts holds licence keys, and not passwords
// or PINs. Only keys are too long to be guessed from their fingerprint.
func isLicenceKey(heading string) bool {
	whole := bareForm(heading)
	if value.OneOf(whole, "key keys schluessel sn") || strings.Contains(whole, "seri") && !strings.Contains(whole, "pass") {
		return true
	}
	for _, suffix := range []string{"key", "keys", "code", "schluessel"} {
		if kind, found := strings.CutSuffix(whole, suffix); found && value.OneOf(kind, "licence lizenz product produkt activation aktivierungs software windows office cd registration installation") {
			return true
		}
	}
	return false
}

// commonHeadings lists the headings that mean a field in every table. They count after those of
// tableHeadings. Among a field's headings an earlier one has the better rank, and a question mark
// makes a heading doubtful.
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

// tableHeadings returns the headings that mean a field only in this table, in the form of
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

// choiceWords returns what other programs call the choices of a field, in English and German, in
// the form that parseWordLists reads.
func choiceWords(table, key string) string {
	switch table + " " + key {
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

// choicesOf returns a map from the bare form of each word for a field's choices to the choice.
func choicesOf(table string, f book.Field) map[string]string {
	choices := map[string]string{}
	for choice, synonyms := range parseWordLists(choiceWords(table, f.Key)) {
		for _, word := range synonyms {
			choices[bareForm(word)] = choice
		}
	}
	for _, choice := range f.Choices {
		choices[bareForm(choice)] = choice
	}
	return choices
}

func isTimeUnit(word string) bool {
	_, err := value.ParsePeriod("1 " + word)
	return err == nil
}

// timeUnit returns the unit of time that a heading names, or "". A single letter counts only as the
// last of several words.
func timeUnit(heading string) string {
	words := splitWords(heading)
	for i, word := range words {
		for _, compound := range []string{"garantie", "laufzeit"} {
			word = strings.TrimPrefix(word, compound)
		}
		isUnambiguous := len(word) > 1 || i > 0 && i == len(words)-1
		if isTimeUnit(word) && isUnambiguous {
			return word
		}
	}
	return ""
}
