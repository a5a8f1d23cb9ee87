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

// staleAfter is the age beyond which a reading does not show that a machine is healthy. The age is
// taken at the last evaluation of the alert rules, and the same limit applies to that evaluation.
const staleAfter = 10 * time.Minute

// buildHealth builds the report of each machine's current health, alerts and readings.
func (src Source) buildHealth(ctx context.Context, s subject) (*table, error) {
	list, err := src.Alerts.List(ctx, &fleetv1.ListAlertsRequest{})
	if err != nil {
		return nil, err
	}

	// Collect the firing alerts by machine ID.
	firing := map[string][]*fleetv1.Alert{}
	for _, a := range list.GetAlerts() {
		if a.GetState() != "firing" {
			continue
		}
		firing[a.GetNode()] = append(firing[a.GetNode()], a)
		for _, m := range a.GetMachines() {
			// The summary of an alert about several machines may name some that this report does
			// not cover, so each machine gets an alert with a neutral summary.
			neutral := &fleetv1.Alert{Severity: a.GetSeverity(), Summary: s.T("Went down together with other machines", "Zusammen mit anderen Geräten ausgefallen")}
			// The alert covers several devices of one source, and need not mean that they are down.
			if a.GetCause() == "source" {
				neutral.Summary = s.T("%[1]s, like other devices of its source", "%[2]s, wie andere Geräte seiner Quelle", a.GetName(), cmp.Or(s.RuleTitle(a.GetName()), a.GetName()))
			}
			firing[m.GetNode()] = append(firing[m.GetNode()], neutral)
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

	countByHealth := map[string]int{}
	unpatched := 0
	for _, hit := range s.machines {
		summary := cmp.Or(hit.GetSummary(), &fleetv1.DeviceSummary{})
		readings := cmp.Or(summary.GetReadings(), &fleetv1.LatestReadings{})
		inventory := cmp.Or(summary.GetInventory(), &fleetv1.Inventory{})
		alerts := firing[hit.GetRecord().GetId()]
		disk := readings.GetFullestDisk()
		updates := inventory.GetUpdates()

		var problems []string
		for _, a := range alerts {
			problem := cmp.Or(strings.TrimSuffix(a.GetSummary(), "."), a.GetName())
			// Summaries are in English, so a German report shows the title of a default rule
			// instead.
			if title := s.RuleTitle(a.GetName()); s.Language == German && a.GetDefaultRule() && title != "" {
				problem = joinNonEmpty(": ", title, a.GetThing())
			}
			problems = append(problems, problem)
		}
		// A device without an agent has a Reason if it gives no current answer. That is shown if no
		// alert explains the problem.
		if reason := hit.GetRecord().GetAgentless().GetReason(); len(problems) == 0 && reason != "" {
			problems = append(problems, s.T("%s", "Keine aktuelle Antwort (%s)", reason))
		}

		// Security updates that wait or are held back count as problems even without an alert.
		health := machineHealth(hit, alerts, list.GetEvaluatedAt(), s.until)
		if note, bestHealth := s.securityUpdatesNote(summary, s.until); note != "" && !isPrivate(hit) {
			// The default rule reports the same problem, but only after two days. Do not list it
			// twice.
			if !slices.ContainsFunc(alerts, func(a *fleetv1.Alert) bool { return a.GetName() == "SecurityUpdatesPending" }) {
				problems = append(problems, note)
			}
			if health == "ok" {
				health = bestHealth
			}
		}
		held := posture.FormatHeldBack(updates.GetHeldSecurity())
		if held != "" && !isPrivate(hit) {
			problems = append(problems, s.T("Security updates are held back for %s", "Sicherheitsupdates werden zurückgehalten für %s", held))
			if health == "ok" {
				health = "warning"
			}
		}

		countByHealth[health]++
		securityKnown := updates.GetSecurity() > 0 || updates != nil && posture.SecurityDoubt(updates, s.until) == ""
		if updates.GetSecurity() > 0 || held != "" {
			unpatched++
		}
		t.addRow(hit, cell{value: health, display: s.translateWord(health), class: health}, textCell(strings.Join(problems, ". ")),
			optionalCell(readings.CpuUsed, percentCell), optionalCell(readings.MemoryUsed, percentCell),
			percentCell(disk.GetUsed()).onlyIf(disk != nil), textCell(disk.GetMount()),
			integerCell(updates.GetPending()).onlyIf(updates != nil), integerCell(updates.GetSecurity()).onlyIf(securityKnown),
			optionalCell(summary.ServicesFailed, integerCell), optionalCell(inventory.RebootRequired, s.yesNoCell),
			s.timeCell(summary.GetLastSeen()).onlyIf(!isPrivate(hit)))
	}

	var parts []string
	for _, health := range []string{"offline", "critical", "warning", "ok", "unknown", "private"} {
		if countByHealth[health] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", countByHealth[health], s.translateWord(health)))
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

// securityUpdatesNote returns a note that says how many security updates wait on a machine, or why
// that is unknown, and the best health that the machine can then have. Both are "" if no update
// waits.
func (l Language) securityUpdatesNote(summary *fleetv1.DeviceSummary, now time.Time) (note, bestHealth string) {
	u := summary.GetInventory().GetUpdates()
	var unread *fleetv1.UnreadSection
	if i := slices.IndexFunc(summary.GetUnread(), func(u *fleetv1.UnreadSection) bool { return u.GetSection() == "updates" }); i >= 0 {
		unread = summary.GetUnread()[i]
	}

	// Machines give their reasons in English, so the German text omits the reason.
	unknownNote := func(reason string) string {
		return l.T("Security updates are unknown: %s", "Ob Sicherheitsupdates ausstehen, ist unbekannt%.0s", reason)
	}
	switch doubt := posture.SecurityDoubt(u, now); {
	case u.GetSecurity() == 1:
		return l.T("1 security update is waiting", "1 Sicherheitsupdate steht aus"), "warning"
	case u.GetSecurity() > 0:
		return l.T("%d security updates are waiting", "%d Sicherheitsupdates stehen aus", u.GetSecurity()), "warning"
	case doubt != "":
		return unknownNote(doubt), "warning"
	case unread.GetCause() == "pending":
		return unknownNote(unread.GetReason()), "unknown"
	case unread != nil:
		return unknownNote(unread.GetReason()), "warning"
	}
	return "", ""
}

// machineHealth returns a machine's health in one word. evaluatedAt is the time of the last
// evaluation of the alert rules, in Unix milliseconds.
func machineHealth(hit *fleetv1.SearchHit, firing []*fleetv1.Alert, evaluatedAt int64, now time.Time) string {
	switch {
	case isPrivate(hit):
		return "private"
	case hit.GetRecord().GetState() == "offline":
		return "offline"
	case slices.ContainsFunc(firing, func(a *fleetv1.Alert) bool { return a.GetSeverity() == "critical" }):
		return "critical"
	case slices.ContainsFunc(firing, func(a *fleetv1.Alert) bool { return a.GetSeverity() != "info" }):
		return "warning"
	case isAgentless(hit) && !hit.GetRecord().GetOnline(), hit.GetRecord().GetState() == "expired":
		return "unknown"
	// The rules were not evaluated recently, or the readings were old then, so the lack of alerts
	// proves nothing.
	case now.Sub(time.UnixMilli(evaluatedAt)) > staleAfter, evaluatedAt-hit.GetSummary().GetReadings().GetTime() > staleAfter.Milliseconds():
		return "unknown"
	}
	return "ok"
}
