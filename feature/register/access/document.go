package access

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/fleet/report"
)

// maxNames bounds the names in one cell, except in CSV.
const maxNames = 8

// document lays an answer out as a report. The report's sheet, which is its CSV, has a line for
// each machine and for each right.
func (v *survey) document(answer *registerv1.AccessReportResponse) report.Document {
	language := v.language
	machine := language.T("Machine", "Gerät")
	customer := language.T("Customer", "Kunde")
	remoteAs := language.T("Remote as", "Mobil als")
	encryption := language.T("Encryption", "Verschlüsselung")
	lock := language.T("Screen lock", "Bildschirmsperre")
	who := language.T("Who", "Wer")
	may := language.T("May", "Darf")
	when := language.T("When", "Wann")
	path := language.T("Path", "Weg")
	via := language.T("Via", "Über")
	roundTrip := language.T("Round trip in ms", "Laufzeit in ms")

	reachHeading := []string{who, may, language.T("On", "Auf"), when}
	postureHeading := []string{machine, customer, remoteAs, encryption, lock}
	people := report.Section{Title: language.T("Who can reach what", "Wer was erreicht"), Heading: reachHeading}
	packets := report.Section{Title: language.T("Which machines can send packets", "Welche Geräte Pakete senden dürfen"), Heading: reachHeading}
	lacking := report.Section{
		Title: language.T("Remote machines that lack encryption or a screen lock", "Mobile Geräte ohne Verschlüsselung oder Bildschirmsperre"), Heading: postureHeading,
		Note: language.T("warren posture MACHINE says why, and what to do.", "warren posture GERÄT nennt den Grund und die Abhilfe."),
	}
	unknown := report.Section{Title: language.T("Remote machines of which that is unknown", "Mobile Geräte, bei denen das unbekannt ist"), Heading: postureHeading}
	paths := report.Section{
		Title: language.T("Paths from %s", "Wege von %s aus", cmp.Or(v.machineName(v.self), language.T("this machine", "diesem Gerät"))), Heading: []string{machine, path, via, roundTrip}, Numeric: []int{3},
		Note: language.T("Hosts and routes are reached through their site's gateways. Paths from other machines are unknown.",
			"Hosts und Routen werden über die Gateways ihres Standorts erreicht. Wege von anderen Geräten aus sind unbekannt."),
	}
	sheet := report.Section{Heading: []string{machine, customer, who, may, when, path, via, roundTrip, remoteAs, encryption, lock}, Numeric: []int{7}}

	remoteCount := 0
	for _, m := range answer.GetMachines() {
		roundTripMs := ""
		if m.GetRoundTripMs() > 0 {
			roundTripMs = fmt.Sprintf("%.1f", m.GetRoundTripMs())
		}
		row := []string{m.GetName(), m.GetCustomer(), v.translate(m.GetRemote()), v.translate(m.GetEncryption()), v.translate(m.GetScreenLock())}
		sheet.Rows = append(sheet.Rows, []string{m.GetName(), m.GetCustomer(), "", "", "", v.translate(m.GetPath()), m.GetVia(), roundTripMs, row[2], row[3], row[4]})
		paths.Rows = append(paths.Rows, []string{m.GetName(), v.translate(m.GetPath()), m.GetVia(), language.Decimal(roundTripMs)})
		if m.GetRemote() == "" {
			continue
		}
		remoteCount++
		if m.GetEncryption() == "no" || m.GetScreenLock() == "no" {
			lacking.Rows = append(lacking.Rows, row)
		} else if m.GetEncryption() == "unknown" || m.GetScreenLock() == "unknown" {
			unknown.Rows = append(unknown.Rows, row)
		}
	}
	technicians := map[string]bool{}
	for _, reach := range answer.GetReach() {
		row := []string{v.listNames(reach.GetWho()), reach.GetRight(), v.listNames(reach.GetOn()), v.period(reach)}
		sheet.Rows = append(sheet.Rows, []string{strings.Join(reach.GetOn(), ", "), "", strings.Join(reach.GetWho(), ", "), row[1], row[3], "", "", "", "", "", ""})
		if reach.GetPackets() {
			packets.Rows = append(packets.Rows, row)
			continue
		}
		people.Rows = append(people.Rows, row)
		for _, name := range reach.GetWho() {
			technicians[name] = true
		}
	}
	document := report.Document{
		Name: "access", Title: language.T("Remote access", "Fernzugriff"), Machines: len(answer.GetMachines()), Warnings: answer.GetWarnings(),
		Sections: []report.Section{lacking, unknown, people, packets, paths}, Sheet: sheet,
		Summary: language.T("Technicians with access: %d. Remote machines: %d of %d; without encryption or a screen lock: %d; unknown: %d.",
			"Techniker mit Zugriff: %d. Mobile Geräte: %d von %d; ohne Verschlüsselung oder Bildschirmsperre: %d; unbekannt: %d.",
			len(technicians), remoteCount, len(answer.GetMachines()), len(lacking.Rows), len(unknown.Rows)),
	}
	if v.scope.Only {
		document.Selection = cmp.Or(v.scope.Customer, language.T("the provider's own", "eigene Geräte"))
	}
	return document
}

// translate returns a value of ReachedMachine in the report's language.
func (v *survey) translate(value string) string {
	words, ok := map[string][2]string{
		"yes": {"yes", "ja"}, "no": {"no", "nein"}, "unknown": {"unknown", "unbekannt"}, "no screen": {"no screen", "kein Bildschirm"},
		"private": {"private machine", "privates Gerät"}, "client": {"WireGuard client", "WireGuard-Client"}, "loan": {"on loan", "ausgeliehen"},
		"laptop": {"laptop", "Laptop"}, "no site": {"at no site", "ohne Standort"},
		"direct": {"direct", "direkt"}, "relayed": {"relayed", "über ein Relay"}, "self": {"this machine", "dieses Gerät"},
		"gateway": {"through its gateway", "über sein Gateway"}, "none": {"no answer", "keine Antwort"},
	}[value]
	if !ok {
		return value
	}
	return v.language.T(words[0], words[1])
}

// listNames joins names for one cell, and shortens a long list to maxNames and a count.
func (v *survey) listNames(names []string) string {
	if len(names) <= maxNames+1 {
		return strings.Join(names, ", ")
	}
	return v.language.T("%s and %d more", "%s und %d weitere", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
}

// period says when a right applies.
func (v *survey) period(r *registerv1.Reach) string {
	l := v.language
	var words []string
	formatTime := func(ms int64) string { return time.UnixMilli(ms).Format(l.T("2006-01-02 15:04", "02.01.2006 15:04")) }
	if r.GetFrom() != 0 {
		words = append(words, l.T("from %s", "ab %s", formatTime(r.GetFrom())))
	}
	if r.GetUntil() != 0 {
		words = append(words, l.T("until %s", "bis %s", formatTime(r.GetUntil())))
	}
	return cmp.Or(strings.Join(words, " "), l.T("always", "immer"))
}
