package access

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/fleet/report"
)

// mostNames bounds the names in one cell, except in CSV.
const mostNames = 8

func (v *survey) document(r *registerv1.AccessReportResponse) report.Document {
	l := v.language
	machine := l.T("Machine", "Gerät")
	customer := l.T("Customer", "Kunde")
	why := l.T("Remote as", "Mobil als")
	encryption, lock := l.T("Encryption", "Verschlüsselung"), l.T("Screen lock", "Bildschirmsperre")
	who := l.T("Who", "Wer")
	may := l.T("May", "Darf")
	when := l.T("When", "Wann")
	path := l.T("Path", "Weg")
	via := l.T("Via", "Über")
	trip := l.T("Round trip in ms", "Laufzeit in ms")

	reachHeading, postureHeading := []string{who, may, l.T("On", "Auf"), when}, []string{machine, customer, why, encryption, lock}
	people := report.Section{Title: l.T("Who can reach what", "Wer was erreicht"), Heading: reachHeading}
	packets := report.Section{Title: l.T("Which machines can send packets", "Welche Geräte Pakete senden dürfen"), Heading: reachHeading}
	lacking := report.Section{
		Title: l.T("Remote machines that lack encryption or a screen lock", "Mobile Geräte ohne Verschlüsselung oder Bildschirmsperre"), Heading: postureHeading,
		Note: l.T("warren posture MACHINE says why, and what to do.", "warren posture GERÄT nennt den Grund und die Abhilfe."),
	}
	unknown := report.Section{Title: l.T("Remote machines of which that is unknown", "Mobile Geräte, bei denen das unbekannt ist"), Heading: postureHeading}
	paths := report.Section{
		Title: l.T("Paths from %s", "Wege von %s aus", cmp.Or(v.name(v.self), l.T("this machine", "diesem Gerät"))), Heading: []string{machine, path, via, trip}, Numeric: []int{3},
		Note: l.T("Hosts and routes are reached through their site's gateways. Paths from other machines are unknown.",
			"Hosts und Routen werden über die Gateways ihres Standorts erreicht. Wege von anderen Geräten aus sind unbekannt."),
	}
	sheet := report.Section{Heading: []string{machine, customer, who, may, when, path, via, trip, why, encryption, lock}, Numeric: []int{7}}

	remote := 0
	for _, m := range r.GetMachines() {
		ms := ""
		if m.GetRoundTripMs() > 0 {
			ms = fmt.Sprintf("%.1f", m.GetRoundTripMs())
		}
		row := []string{m.GetName(), m.GetCustomer(), v.word(m.GetRemote()), v.word(m.GetEncryption()), v.word(m.GetScreenLock())}
		sheet.Rows = append(sheet.Rows, []string{m.GetName(), m.GetCustomer(), "", "", "", v.word(m.GetPath()), m.GetVia(), ms, row[2], row[3], row[4]})
		paths.Rows = append(paths.Rows, []string{m.GetName(), v.word(m.GetPath()), m.GetVia(), l.Decimal(ms)})
		if m.GetRemote() == "" {
			continue
		}
		remote++
		if m.GetEncryption() == "no" || m.GetScreenLock() == "no" {
			lacking.Rows = append(lacking.Rows, row)
		} else if m.GetEncryption() == "unknown" || m.GetScreenLock() == "unknown" {
			unknown.Rows = append(unknown.Rows, row)
		}
	}
	persons := map[string]bool{}
	for _, reach := range r.GetReach() {
		row := []string{v.some(reach.GetWho()), reach.GetRight(), v.some(reach.GetOn()), v.period(reach)}
		sheet.Rows = append(sheet.Rows, []string{strings.Join(reach.GetOn(), ", "), "", strings.Join(reach.GetWho(), ", "), row[1], row[3], "", "", "", "", "", ""})
		if reach.GetPackets() {
			packets.Rows = append(packets.Rows, row)
			continue
		}
		people.Rows = append(people.Rows, row)
		for _, name := range reach.GetWho() {
			persons[name] = true
		}
	}
	d := report.Document{
		Name: "access", Title: l.T("Remote access", "Fernzugriff"), Machines: len(r.GetMachines()), Warnings: r.GetWarnings(),
		Sections: []report.Section{lacking, unknown, people, packets, paths}, Sheet: sheet,
		Summary: l.T("Technicians with access: %d. Remote machines: %d of %d; without encryption or a screen lock: %d; unknown: %d.",
			"Techniker mit Zugriff: %d. Mobile Geräte: %d von %d; ohne Verschlüsselung oder Bildschirmsperre: %d; unbekannt: %d.",
			len(persons), remote, len(r.GetMachines()), len(lacking.Rows), len(unknown.Rows)),
	}
	if v.scope.Only {
		d.Selection = cmp.Or(v.scope.Customer, l.T("the provider's own", "eigene Geräte"))
	}
	return d
}

// word gives a value of ReachedMachine in the report's language.
func (v *survey) word(value string) string {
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

func (v *survey) some(names []string) string {
	if len(names) <= mostNames+1 {
		return strings.Join(names, ", ")
	}
	return v.language.T("%s and %d more", "%s und %d weitere", strings.Join(names[:mostNames], ", "), len(names)-mostNames)
}

func (v *survey) period(r *registerv1.Reach) string {
	l, words := v.language, []string(nil)
	at := func(ms int64) string { return time.UnixMilli(ms).Format(l.T("2006-01-02 15:04", "02.01.2006 15:04")) }
	if r.GetFrom() != 0 {
		words = append(words, l.T("from %s", "ab %s", at(r.GetFrom())))
	}
	if r.GetUntil() != 0 {
		words = append(words, l.T("until %s", "bis %s", at(r.GetUntil())))
	}
	return cmp.Or(strings.Join(words, " "), l.T("always", "immer"))
}
