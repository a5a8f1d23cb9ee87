package summary

import (
	"cmp"
	"slices"
	"strings"

	"warren/fleet/report"
)

// backupTone rates one backup plan on one machine. Only a verified backup without an alert is good.
func backupTone(b report.Backup) string {
	switch {
	// An empty state means that nothing is known about the backup.
	case b.State == "":
		return toneUnknown
	case slices.ContainsFunc(b.Alerts, func(rule string) bool {
		return rule == report.BackupFailed || rule == report.BackupOverdue || rule == report.BackupNever
	}):
		return toneBad
	case b.State != "ok" || len(b.Alerts) > 0:
		return toneRemarks
	}
	return toneGood
}

// withBackupTone returns the computers that had a backup plan with one of the tones at the end of
// the period.
func (m *month) withBackupTone(tones ...string) []*machine {
	return m.computersWhere(func(c *report.Condition) bool {
		return c != nil && slices.ContainsFunc(c.Backups, func(b report.Backup) bool { return slices.Contains(tones, backupTone(b)) })
	})
}

// withoutPlan returns the matching computers that no backup plan covered at the end of the period.
func (m *month) withoutPlan(matches func(*machine) bool) []*machine {
	all := m.computersWhere(func(c *report.Condition) bool { return c != nil && len(c.Backups) == 0 })
	return slices.DeleteFunc(all, func(d *machine) bool { return !matches(d) })
}

// These two filters are for withoutPlan. The condition's field Unplanned marks a server that no
// backup plan covers.
func isBackedUpElsewhere(d *machine) bool { return d.backedUpElsewhere }

func isUnplannedServer(d *machine) bool { return d.lastCondition.Unplanned && !d.backedUpElsewhere }

// withoutKnownBackup returns the computers to report as having no known backup. There are none if
// any computer has a backup plan. Otherwise all computers count, unless some are tagged as backed
// up elsewhere: then only the servers without that tag count.
func (m *month) withoutKnownBackup() []*machine {
	switch {
	case len(m.withBackupTone(toneGood, toneRemarks, toneUnknown, toneBad)) > 0:
		return nil
	case len(m.withoutPlan(isBackedUpElsewhere)) > 0:
		return m.withoutPlan(isUnplannedServer)
	}
	return m.withoutPlan(func(*machine) bool { return true })
}

// addBackupReasons adds the verdict's sentences about backups.
func (m *month) addBackupReasons(addIf func(condition bool, tone, sentence string)) {
	failed := m.withBackupTone(toneBad)
	doubtful := m.withBackupTone(toneRemarks)
	stateUnknown := m.withBackupTone(toneUnknown)
	verified := m.withBackupTone(toneGood)
	countOf := func(list []*machine) string { return m.Machines(len(list), true) }

	// m.T takes the English and the German text, and formats the one for the report's language.
	addIf(len(failed) > 0, toneBad, m.T("Backups of %s have failed or are overdue.", "Die Datensicherung von %s ist fehlgeschlagen oder überfällig.", countOf(failed)))
	addIf(len(doubtful) > 0, toneRemarks, m.T("Backups of %s are not known to restore in full.", "Bei %s ist nicht belegt, dass sich die Daten vollständig wiederherstellen lassen.", countOf(doubtful)))
	unprotected := m.withoutKnownBackup()
	addIf(len(unprotected) > 0, toneUnknown, m.T("We know of no backup of %s.", "Von %s ist uns keine Datensicherung bekannt.", countOf(unprotected)))
	unplanned := len(m.withoutPlan(isUnplannedServer))
	addIf(unplanned > 0, toneRemarks, m.T("Servers without a backup plan: %d.", "Server ohne Sicherungsplan: %d.", unplanned))
	addIf(len(stateUnknown) > 0, toneUnknown, m.T("The state of the backups of %s is unknown.", "Der Stand der Datensicherung von %s ist unbekannt.", countOf(stateUnknown)))
	addIf(len(verified) > 0 && len(failed)+len(doubtful)+len(stateUnknown) == 0, toneGood,
		m.T("Backups of %s are up to date, and have passed a test restore.", "Die Datensicherung von %s ist aktuell, und die Wiederherstellung wurde erprobt.", countOf(verified)))
}

func (m *month) backupIncidents() []incident {
	return slices.DeleteFunc(slices.Clone(m.incidents), func(in incident) bool { return !slices.Contains(report.BackupRules(), in.Rule) })
}

// hasBackups reports whether the page has a section about backups. That takes at least one computer
// or one incident about backups.
func (m *month) hasBackups() bool {
	return len(m.computersWhere(func(*report.Condition) bool { return true }))+len(m.backupIncidents()) > 0
}

func (m *month) writeBackups(p *report.Page) {
	p.Add("<h2>%s</h2>\n", m.T("Backups", "Datensicherung"))
	alerts := m.backupIncidents()
	servers := m.withoutPlan(isUnplannedServer)
	elsewhere := m.withoutPlan(isBackedUpElsewhere)
	others := m.withoutPlan(func(d *machine) bool { return !isUnplannedServer(d) && !isBackedUpElsewhere(d) })
	unreported := m.computersWhere(func(c *report.Condition) bool { return c == nil })

	writeParagraph(p, "",
		m.T("A backup counts as verified once files from it were restored and found unchanged.", "Eine Sicherung gilt als geprüft, wenn Dateien daraus wiederhergestellt wurden und unverändert waren."),
		textIf(len(servers) > 0, m.T("Servers without a backup plan (%d): %s.", "Server ohne Sicherungsplan (%d): %s.", len(servers), m.formatList(namesOf(servers), maxRows))),
		textIf(len(others) > 0, m.T("No backup plan covers: %s.", "Keinen Sicherungsplan gibt es für: %s.", m.formatList(namesOf(others), maxRows))),
		textIf(len(elsewhere) > 0, m.T("Backed up in another way, which this report does not check: %s.",
			"Auf andere Weise gesichert, was dieser Bericht nicht prüft: %s.", m.formatList(namesOf(elsewhere), maxRows))),
		textIf(len(unreported) > 0, m.T("Nothing is known of: %s.", "Keine Angaben gibt es zu: %s.", m.formatList(namesOf(unreported), maxRows))))

	// List the plans, the worst first.
	var rows [][]string
	for _, tone := range []string{toneBad, toneUnknown, toneRemarks, toneGood} {
		for _, d := range m.withBackupTone(tone) {
			for _, b := range d.lastCondition.Backups {
				if backupTone(b) == tone {
					rows = append(rows, []string{d.Name, b.Plan, m.backupState(b), m.backupTime(b, b.Last), m.backupTime(b, b.Verified)})
				}
			}
		}
	}
	m.writeTable(p, []string{
		m.T("Machine", "Gerät"), "Plan", m.T("State", "Stand"), m.T("Last backup", "Letzte Sicherung"), m.T("Last verified restore", "Letzte geprüfte Wiederherstellung"),
	}, rows, 3, maxListedMachines)

	writeParagraph(p, "", m.T("Alerts about backups in this period: %d.", "Alarme zur Datensicherung in diesem Zeitraum: %d.", len(alerts)), m.undercountNote())
	m.writeIncidentTable(p, alerts)
}

// backupState describes a backup by the titles of its alerts or, if it has none, by its state.
func (m *month) backupState(b report.Backup) string {
	var titles []string
	for _, rule := range b.Alerts {
		titles = append(titles, cmp.Or(m.RuleTitle(rule), rule))
	}

	return cmp.Or(strings.Join(titles, ", "),
		textIf(b.State == "ok", m.T("In order", "In Ordnung")),
		textIf(b.State == "slow", m.T("Slow to restore", "Wiederherstellung dauert zu lange")),
		textIf(b.State == "never", m.T("First backup not yet due", "Erste Sicherung noch nicht fällig")),
		textIf(b.State == "unverified", m.T("Not verified", "Nicht geprüft")),
		m.T("Unknown", "Unbekannt"))
}

// backupTime formats one of the times of b. A zero time means never, unless the state of b is
// unknown.
func (m *month) backupTime(b report.Backup, unixTime int64) string {
	if unixTime == 0 {
		return cmp.Or(textIf(b.State == "", dash), m.T("none", "keine"))
	}
	return strings.ReplaceAll(m.formatDateTime(unixTime), " ", "\u00a0")
}
