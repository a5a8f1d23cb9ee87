package summary

import (
	"cmp"
	"slices"
	"strings"

	"warren/fleet/report"
)

// backupTone judges one plan on one machine. Only a verified backup without an alert is good.
func backupTone(b report.Backup) string {
	switch {
	case b.State == "":
		return unknown
	case slices.ContainsFunc(b.Alerts, func(rule string) bool {
		return rule == report.BackupFailed || rule == report.BackupOverdue || rule == report.BackupNever
	}):
		return bad
	case b.State != "ok" || len(b.Alerts) > 0:
		return remarks
	}
	return good
}

// backedUp are the machines that had, at the end, a plan in one of some tones.
func (m *month) backedUp(tones ...string) []*machine {
	return m.computers(func(c *report.Condition) bool {
		return c != nil && slices.ContainsFunc(c.Backups, func(b report.Backup) bool { return slices.Contains(tones, backupTone(b)) })
	})
}

// withoutPlan returns the computers that no plan covered at the end, and for which holds is true.
func (m *month) withoutPlan(holds func(*machine) bool) []*machine {
	all := m.computers(func(c *report.Condition) bool { return c != nil && len(c.Backups) == 0 })
	return slices.DeleteFunc(all, func(d *machine) bool { return !holds(d) })
}

func backedUpElsewhere(d *machine) bool { return d.backedUpElsewhere }
func unplannedServer(d *machine) bool   { return d.last.Unplanned && !d.backedUpElsewhere }

// withoutKnownBackup returns the computers whose backups are unknown because no plan covers any
// computer. Once some are said to be backed up in another way, only the other servers count.
func (m *month) withoutKnownBackup() []*machine {
	switch {
	case len(m.backedUp(good, remarks, unknown, bad)) > 0:
		return nil
	case len(m.withoutPlan(backedUpElsewhere)) > 0:
		return m.withoutPlan(unplannedServer)
	}
	return m.withoutPlan(func(*machine) bool { return true })
}

// judgeBackups adds to the reasons of a verdict.
func (m *month) judgeBackups(say func(holds bool, tone, sentence string)) {
	lacking := m.backedUp(bad)
	doubtful := m.backedUp(remarks)
	blind := m.backedUp(unknown)
	sound := m.backedUp(good)
	of := func(list []*machine) string { return m.Machines(len(list), true) }
	say(len(lacking) > 0, bad, m.T("Backups of %s have failed or are overdue.", "Die Datensicherung von %s ist fehlgeschlagen oder überfällig.", of(lacking)))
	say(len(doubtful) > 0, remarks, m.T("Backups of %s are not known to restore in full.", "Bei %s ist nicht belegt, dass sich die Daten vollständig wiederherstellen lassen.", of(doubtful)))
	none := m.withoutKnownBackup()
	say(len(none) > 0, unknown, m.T("We know of no backup of %s.", "Von %s ist uns keine Datensicherung bekannt.", of(none)))
	unplanned := len(m.withoutPlan(unplannedServer))
	say(unplanned > 0, remarks, m.T("Servers without a backup plan: %d.", "Server ohne Sicherungsplan: %d.", unplanned))
	say(len(blind) > 0, unknown, m.T("The state of the backups of %s is unknown.", "Der Stand der Datensicherung von %s ist unbekannt.", of(blind)))
	say(len(sound) > 0 && len(lacking)+len(doubtful)+len(blind) == 0, good,
		m.T("Backups of %s are up to date, and have passed a test restore.", "Die Datensicherung von %s ist aktuell, und die Wiederherstellung wurde erprobt.", of(sound)))
}

func (m *month) backupIncidents() []incident {
	return slices.DeleteFunc(slices.Clone(m.incidents), func(in incident) bool { return !slices.Contains(report.BackupRules(), in.Rule) })
}

// hasBackups is false where the report has no computers, which leaves the section out.
func (m *month) hasBackups() bool {
	return len(m.computers(func(*report.Condition) bool { return true }))+len(m.backupIncidents()) > 0
}

func (m *month) backups(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Backups", "Datensicherung"))
	alerts := m.backupIncidents()
	servers := m.withoutPlan(unplannedServer)
	elsewhere := m.withoutPlan(backedUpElsewhere)
	without := m.withoutPlan(func(d *machine) bool { return !unplannedServer(d) && !backedUpElsewhere(d) })
	blind := m.computers(func(c *report.Condition) bool { return c == nil })
	paragraph(p, "",
		m.T("A backup counts as verified once files from it were restored and found unchanged.", "Eine Sicherung gilt als geprüft, wenn Dateien daraus wiederhergestellt wurden und unverändert waren."),
		when(len(servers) > 0, m.T("Servers without a backup plan (%d): %s.", "Server ohne Sicherungsplan (%d): %s.", len(servers), m.list(names(servers), maxRows))),
		when(len(without) > 0, m.T("No backup plan covers: %s.", "Keinen Sicherungsplan gibt es für: %s.", m.list(names(without), maxRows))),
		when(len(elsewhere) > 0, m.T("Backed up in another way, which this report does not check: %s.",
			"Auf andere Weise gesichert, was dieser Bericht nicht prüft: %s.", m.list(names(elsewhere), maxRows))),
		when(len(blind) > 0, m.T("Nothing is known of: %s.", "Keine Angaben gibt es zu: %s.", m.list(names(blind), maxRows))))
	var rows [][]string
	for _, tone := range []string{bad, unknown, remarks, good} {
		for _, d := range m.backedUp(tone) {
			for _, b := range d.last.Backups {
				if backupTone(b) == tone {
					rows = append(rows, []string{d.Name, b.Plan, m.backupState(b), m.backupTime(b, b.Last), m.backupTime(b, b.Verified)})
				}
			}
		}
	}
	m.table(p, []string{
		m.T("Machine", "Gerät"), "Plan", m.T("State", "Stand"), m.T("Last backup", "Letzte Sicherung"), m.T("Last verified restore", "Letzte geprüfte Wiederherstellung"),
	}, rows, 3, maxNamed)
	paragraph(p, "", m.T("Alerts about backups in this period: %d.", "Alarme zur Datensicherung in diesem Zeitraum: %d.", len(alerts)), m.atLeast())
	m.incidentTable(p, alerts)
}

func (m *month) backupState(b report.Backup) string {
	var titles []string
	for _, rule := range b.Alerts {
		titles = append(titles, cmp.Or(m.Rule(rule), rule))
	}
	return cmp.Or(strings.Join(titles, ", "),
		when(b.State == "ok", m.T("In order", "In Ordnung")),
		when(b.State == "slow", m.T("Slow to restore", "Wiederherstellung dauert zu lange")),
		when(b.State == "never", m.T("First backup not yet due", "Erste Sicherung noch nicht fällig")),
		when(b.State == "unverified", m.T("Not verified", "Nicht geprüft")),
		m.T("Unknown", "Unbekannt"))
}

func (m *month) backupTime(b report.Backup, seconds int64) string {
	if seconds == 0 {
		return cmp.Or(when(b.State == "", dash), m.T("none", "keine"))
	}
	return strings.ReplaceAll(m.moment(seconds), " ", "\u00a0")
}
