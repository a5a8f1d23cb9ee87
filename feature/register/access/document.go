package access

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/fleet/report"
)

// maxNames is the number of names to which a long list in one cell is shortened. The CSV has all
// names.
const maxNames = 8

// buildDocument lays the response out as a report. The report's sheet, which becomes its CSV, has
// one line for each machine and one for each right.
func (in *reportInputs) buildDocument(response *registerv1.AccessReportResponse) report.Document {
	language := in.language
	machineCol := language.T("Machine", "Gerät")
	customerCol := language.T("Customer", "Kunde")
	remoteAsCol := language.T("Remote as", "Mobil als")
	encryptionCol := language.T("Encryption", "Verschlüsselung")
	lockCol := language.T("Screen lock", "Bildschirmsperre")
	whoCol := language.T("Who", "Wer")
	rightCol := language.T("May", "Darf")
	whenCol := language.T("When", "Wann")
	pathCol := language.T("Path", "Weg")
	viaCol := language.T("Via", "Über")
	roundTripCol := language.T("Round trip in ms", "Laufzeit in ms")

	reachHeading := []string{whoCol, rightCol, language.T("On", "Auf"), whenCol}
	postureHeading := []string{machineCol, customerCol, remoteAsCol, encryptionCol, lockCol}
	people := report.Section{Title: language.T("Who can reach what", "Wer was erreicht"), Heading: reachHeading}
	packets := report.Section{Title: language.T("Which machines can send packets", "Welche Geräte Pakete senden dürfen"), Heading: reachHeading}
	unprotected := report.Section{
		Title: language.T("Remote machines that lack encryption or a screen lock", "Mobile Geräte ohne Verschlüsselung oder Bildschirmsperre"), Heading: postureHeading,
		Note: language.T("warren posture MACHINE says why, and what to do.", "warren posture GERÄT nennt den Grund und die Abhilfe."),
	}
	unknown := report.Section{Title: language.T("Remote machines of which that is unknown", "Mobile Geräte, bei denen das unbekannt ist"), Heading: postureHeading}
	paths := report.Section{
		Title: language.T("Paths from %s", "Wege von %s aus", cmp.Or(in.machineName(in.self), language.T("this machine", "diesem Gerät"))), Heading: []string{machineCol, pathCol, viaCol, roundTripCol}, Numeric: []int{3},
		Note: language.T("Hosts and routes are reached through their site's gateways. Paths from other machines are unknown.",
			"Hosts und Routen werden über die Gateways ihres Standorts erreicht. Wege von anderen Geräten aus sind unbekannt."),
	}
	sheet := report.Section{Heading: []string{machineCol, customerCol, whoCol, rightCol, whenCol, pathCol, viaCol, roundTripCol, remoteAsCol, encryptionCol, lockCol}, Numeric: []int{7}}

	remoteCount := 0
	for _, m := range response.GetMachines() {
		roundTripMs := ""
		if m.GetRoundTripMs() > 0 {
			roundTripMs = fmt.Sprintf("%.1f", m.GetRoundTripMs())
		}
		postureRow := []string{m.GetName(), m.GetCustomer(), in.translate(m.GetRemote()), in.translate(m.GetEncryption()), in.translate(m.GetScreenLock())}
		sheet.Rows = append(sheet.Rows, []string{m.GetName(), m.GetCustomer(), "", "", "", in.translate(m.GetPath()), m.GetVia(), roundTripMs, postureRow[2], postureRow[3], postureRow[4]})
		paths.Rows = append(paths.Rows, []string{m.GetName(), in.translate(m.GetPath()), m.GetVia(), language.Decimal(roundTripMs)})

		// The two sections on encryption and screen locks list only remote machines.
		if m.GetRemote() == "" {
			continue
		}
		remoteCount++
		if m.GetEncryption() == "no" || m.GetScreenLock() == "no" {
			unprotected.Rows = append(unprotected.Rows, postureRow)
		} else if m.GetEncryption() == "unknown" || m.GetScreenLock() == "unknown" {
			unknown.Rows = append(unknown.Rows, postureRow)
		}
	}

	technicians := map[string]bool{}
	for _, reach := range response.GetReach() {
		row := []string{in.listNames(reach.GetWho()), reach.GetRight(), in.listNames(reach.GetOn()), in.formatPeriod(reach)}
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
		Name: "access", Title: language.T("Remote access", "Fernzugriff"), Machines: len(response.GetMachines()), Warnings: response.GetWarnings(),
		Sections: []report.Section{unprotected, unknown, people, packets, paths}, Sheet: sheet,
		Summary: language.T("Technicians with access: %d. Remote machines: %d of %d; without encryption or a screen lock: %d; unknown: %d.",
			"Techniker mit Zugriff: %d. Mobile Geräte: %d von %d; ohne Verschlüsselung oder Bildschirmsperre: %d; unbekannt: %d.",
			len(technicians), remoteCount, len(response.GetMachines()), len(unprotected.Rows), len(unknown.Rows)),
	}
	if in.scope.OneCustomer {
		document.Selection = cmp.Or(in.scope.Customer, language.T("the provider's own", "eigene Geräte"))
	}
	return document
}

// translate returns the value of a ReachedMachine field, such as "relayed", in the report's
// language.
func (in *reportInputs) translate(value string) string {
	translations, ok := map[string][2]string{
		"yes": {"yes", "ja"}, "no": {"no", "nein"}, "unknown": {"unknown", "unbekannt"}, "no screen": {"no screen", "kein Bildschirm"},
		"private": {"private machine", "privates Gerät"}, "client": {"WireGuard client", "WireGuard-Client"}, "loan": {"on loan", "ausgeliehen"},
		"laptop": {"laptop", "Laptop"}, "no site": {"at no site", "ohne Standort"},
		"direct": {"direct", "direkt"}, "relayed": {"relayed", "über ein Relay"}, "self": {"this machine", "dieses Gerät"},
		"gateway": {"through its gateway", "über sein Gateway"}, "none": {"no answer", "keine Antwort"},
	}[value]
	if !ok {
		return value
	}
	return in.language.T(translations[0], translations[1])
}

// listNames joins names for one cell, and shortens a long list to maxNames and a count.
func (in *reportInputs) listNames(names []string) string {
	if len(names) <= maxNames+1 {
		return strings.Join(names, ", ")
	}
	return in.language.T("%s and %d more", "%s und %d weitere", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
}

// formatPeriod returns the text that says when a right applies.
func (in *reportInputs) formatPeriod(r *registerv1.Reach) string {
	l := in.language
	var parts []string
	formatTime := func(ms int64) string { return time.UnixMilli(ms).Format(l.T("2006-01-02 15:04", "02.01.2006 15:04")) }

	if r.GetFrom() != 0 {
		parts = append(parts, l.T("from %s", "ab %s", formatTime(r.GetFrom())))
	}
	if r.GetUntil() != 0 {
		parts = append(parts, l.T("until %s", "bis %s", formatTime(r.GetUntil())))
	}
	return cmp.Or(strings.Join(parts, " "), l.T("always", "immer"))
}
