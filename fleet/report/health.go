package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/posture"
)

// staleAfter is the age, at the last evaluation of the rules, from which a reading
// vouches for nothing.
const staleAfter = 10 * time.Minute

func (src Source) health(ctx context.Context, s subject) (*table, error) {
	list, err := src.Alerts.List(ctx, &fleetv1.ListAlertsRequest{})
	if err != nil {
		return nil, err
	}
	firing := map[string][]*fleetv1.Alert{}
	for _, a := range list.GetAlerts() {
		if a.GetState() != "firing" {
			continue
		}
		firing[a.GetNode()] = append(firing[a.GetNode()], a)
		for _, m := range a.GetMachines() {
			// Its own summary may name machines that this report is not about.
			own := &fleetv1.Alert{Severity: a.GetSeverity(), Summary: s.T("Went down together with other machines", "Zusammen mit anderen Geräten ausgefallen")}
			if a.GetCause() == "source" {
				own.Summary = s.T("%[1]s, like other devices of its source", "%[2]s, wie andere Geräte seiner Quelle", a.GetName(), cmp.Or(s.Rule(a.GetName()), a.GetName()))
			}
			firing[m.GetNode()] = append(firing[m.GetNode()], own)
		}
	}
	t := &table{
		title: s.T("Health report", "Zustandsbericht"),
		note: s.T("Readings are each machine's latest, and Disk is its fullest file system. A dash stands for none or unknown.",
			"Die Messwerte sind die jeweils neuesten; Datenträger ist das vollste Dateisystem. Ein Strich steht für keine oder unbekannt."),
		columns: []column{
			{"health", s.T("Health", "Zustand"), false},
			{"alerts", s.T("Alerts", "Alarme"), false},
			{"cpu_percent", "CPU", true},
			{"memory_percent", s.T("Memory", "Arbeitsspeicher"), true},
			{"disk_percent", s.T("Disk", "Datenträger"), true},
			{"disk_mount", "", false},
			{"updates", "Updates", true},
			{"security_updates", s.T("Security updates", "Sicherheitsupdates"), true},
			{"failed_services", s.T("Failed services", "Ausgefallene Dienste"), true},
			{"reboot_required", s.T("Reboot required", "Neustart nötig"), false},
			{"last_seen_utc", s.T("Last seen", "Zuletzt gesehen"), false},
		},
	}
	tally := map[string]int{}
	unpatched := 0
	for _, hit := range s.machines {
		summary := cmp.Or(hit.GetSummary(), &fleetv1.DeviceSummary{})
		readings := cmp.Or(summary.GetReadings(), &fleetv1.LatestReadings{})
		inventory := cmp.Or(summary.GetInventory(), &fleetv1.Inventory{})
		alerts := firing[hit.GetRecord().GetId()]
		disk := readings.GetFullestDisk()
		updates := inventory.GetUpdates()
		var wrong []string
		for _, a := range alerts {
			said := cmp.Or(strings.TrimSuffix(a.GetSummary(), "."), a.GetName())
			if title := s.Rule(a.GetName()); s.Language == German && a.GetDefaultRule() && title != "" {
				said = joined(": ", title, a.GetThing())
			}
			wrong = append(wrong, said)
		}
		if reason := hit.GetRecord().GetAgentless().GetReason(); len(wrong) == 0 && reason != "" {
			wrong = append(wrong, s.T("%s", "Keine aktuelle Antwort (%s)", reason))
		}
		health := verdict(hit, alerts, list.GetEvaluatedAt(), s.until)
		if note, otherwise := s.waiting(summary, s.until); note != "" && !private(hit) {
			// The default rule says the same of security updates, but only after two days.
			if !slices.ContainsFunc(alerts, func(a *fleetv1.Alert) bool { return a.GetName() == "SecurityUpdatesPending" }) {
				wrong = append(wrong, note)
			}
			if health == "ok" {
				health = otherwise
			}
		}
		held := posture.HeldBack(updates.GetHeldSecurity())
		if held != "" && !private(hit) {
			wrong = append(wrong, s.T("Security updates are held back for %s", "Sicherheitsupdates werden zurückgehalten für %s", held))
			if health == "ok" {
				health = "warning"
			}
		}
		tally[health]++
		counted := updates.GetSecurity() > 0 || updates != nil && posture.SecurityDoubt(updates, s.until) == ""
		if updates.GetSecurity() > 0 || held != "" {
			unpatched++
		}
		t.add(hit, cell{value: health, shown: s.word(health), class: health}, text(strings.Join(wrong, ". ")),
			optional(readings.CpuUsed, percent), optional(readings.MemoryUsed, percent),
			percent(disk.GetUsed()).when(disk != nil), text(disk.GetMount()),
			integer(updates.GetPending()).when(updates != nil), integer(updates.GetSecurity()).when(counted),
			optional(summary.ServicesFailed, integer), optional(inventory.RebootRequired, s.yesNo),
			s.moment(summary.GetLastSeen()).when(!private(hit)))
	}
	var parts []string
	for _, health := range []string{"offline", "critical", "warning", "ok", "unknown", "private"} {
		if tally[health] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", tally[health], s.word(health)))
		}
	}
	t.summary = s.Machines(len(s.machines), false) + ": " + strings.Join(parts, ", ") + "."
	if unpatched > 0 {
		t.summary += s.T(" Security updates are waiting on %s.", " Auf %s stehen Sicherheitsupdates aus.", s.Machines(unpatched, true))
	}
	if len(list.GetProblems()) > 0 {
		t.summary += s.T(" Alerts may be missing: warren alerts says why.", " Alarme können fehlen: warren alerts nennt den Grund.")
	}
	return t, nil
}

// waiting says which security updates wait on a machine, or why that is not known, and
// what its health then is at best. It is empty where none waits.
func (l Language) waiting(summary *fleetv1.DeviceSummary, now time.Time) (note, health string) {
	u := summary.GetInventory().GetUpdates()
	var unread *fleetv1.UnreadSection
	if i := slices.IndexFunc(summary.GetUnread(), func(u *fleetv1.UnreadSection) bool { return u.GetSection() == "updates" }); i >= 0 {
		unread = summary.GetUnread()[i]
	}
	unknown := func(why string) string { // machines give their reasons in English
		return l.T("Security updates are unknown: %s", "Ob Sicherheitsupdates ausstehen, ist unbekannt%.0s", why)
	}
	switch doubt := posture.SecurityDoubt(u, now); {
	case u.GetSecurity() == 1:
		return l.T("1 security update is waiting", "1 Sicherheitsupdate steht aus"), "warning"
	case u.GetSecurity() > 0:
		return l.T("%d security updates are waiting", "%d Sicherheitsupdates stehen aus", u.GetSecurity()), "warning"
	case doubt != "":
		return unknown(doubt), "warning"
	case unread.GetCause() == "pending":
		return unknown(unread.GetReason()), "unknown"
	case unread != nil:
		return unknown(unread.GetReason()), "warning"
	}
	return "", ""
}

// verdict is a machine's health in one word.
func verdict(hit *fleetv1.SearchHit, firing []*fleetv1.Alert, evaluated int64, now time.Time) string {
	switch {
	case private(hit):
		return "private"
	case hit.GetRecord().GetState() == "offline":
		return "offline"
	case slices.ContainsFunc(firing, func(a *fleetv1.Alert) bool { return a.GetSeverity() == "critical" }):
		return "critical"
	case slices.ContainsFunc(firing, func(a *fleetv1.Alert) bool { return a.GetSeverity() != "info" }):
		return "warning"
	case agentless(hit) && !hit.GetRecord().GetOnline(), hit.GetRecord().GetState() == "expired":
		return "unknown"
	case now.Sub(time.UnixMilli(evaluated)) > staleAfter, evaluated-hit.GetSummary().GetReadings().GetTime() > staleAfter.Milliseconds():
		return "unknown"
	}
	return "ok"
}
