package summary

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/fleet/posture"
)

// dash stands for a figure that is unknown or does not apply.
const dash = "–"

func joinNonEmpty(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

// formatPercent rounds down to two decimals, so that a value below the target or below 100% never
// seems to reach it. It uses three decimals if two would make a value that meets the target seem to
// miss it.
func (m *month) formatPercent(v float64) string {
	if math.IsNaN(v) {
		return dash
	}

	// The 1e-6 keeps a floating-point error from rounding an exact value down.
	scale := 100.0
	if v >= m.target && math.Floor(v*scale+1e-6)/scale < m.target {
		scale = 1000
	}
	return m.Decimal(strconv.FormatFloat(math.Floor(v*scale+1e-6)/scale, 'f', -1, 64) + "%")
}

func (m *month) formatWholePercent(percent float64) string {
	return m.formatPercent(math.Floor(percent))
}

func (m *month) formatDuration(seconds int64) string {
	const minute, hour = 60, 3600
	switch {
	case seconds < minute:
		return m.T("under 1\u00a0min", "unter 1\u00a0Min.")
	case seconds < hour:
		return m.T("%d\u00a0min", "%d\u00a0Min.", seconds/minute)
	case seconds >= 72*hour:
		return m.T("%d\u00a0days", "%d\u00a0Tage", seconds/(24*hour))
	case seconds%hour < minute:
		return m.T("%d\u00a0h", "%d\u00a0Std.", seconds/hour)
	}
	return m.T("%d\u00a0h %d\u00a0min", "%d\u00a0Std. %d\u00a0Min.", seconds/hour, seconds%hour/minute)
}

func (m *month) localTime(unixTime int64) time.Time {
	return time.Unix(unixTime, 0).In(m.now.Location())
}

func (m *month) monthName(t time.Time) string {
	german := strings.Fields("Januar Februar März April Mai Juni Juli August September Oktober November Dezember")
	return m.T(t.Month().String(), german[t.Month()-1])
}

func (m *month) monthAndYear(t time.Time) string { return fmt.Sprint(m.monthName(t), " ", t.Year()) }

func (m *month) formatDate(t time.Time) string {
	return m.T("%d %s", "%d. %s", t.Day(), m.monthAndYear(t))
}

// formatDateTime formats a time, and includes the year only if it is not the report's year.
func (m *month) formatDateTime(unixTime int64) string {
	t := m.localTime(unixTime)
	if t.Year() != m.from.Year() {
		return t.Format(m.T("2 Jan 2006, 15:04", "02.01.2006, 15:04"))
	}
	return t.Format(m.T("2 Jan, 15:04", "02.01., 15:04"))
}

func (m *month) reportTitle() string {
	return m.T("IT report for %s: %s", "IT-Bericht %s: %s", m.monthAndYear(m.from), m.customerName)
}

// formatList joins the names. If there are more than limit, it gives the first few and the number
// of the others.
func (m *month) formatList(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return m.T("%s and %d more", "%s und %d weitere", strings.Join(names[:limit-1], ", "), len(names)-limit+1)
}

func namesOf(machines []*machine) (out []string) {
	for _, d := range machines {
		out = append(out, d.Name)
	}
	return out
}

// postureChecks returns the ID of each posture check, paired with a text that says what passing the
// check means.
func (m *month) postureChecks() [][2]string {
	return [][2]string{
		{posture.Firewall, m.T("Firewall is on", "Firewall ist eingeschaltet")},
		{posture.FirewallDrift, m.T("Firewall rules are as approved", "Firewall-Regeln sind wie freigegeben")},
		{posture.DiskEncryption, m.T("Disk is encrypted", "Datenträger ist verschlüsselt")},
		{posture.VirusScanner, m.T("Virus scanner is in place", "Virenscanner ist vorhanden")},
		{posture.VirusSignatures, m.T("Virus scanner is up to date", "Virenscanner ist aktuell")},
		{posture.VirusFindings, m.T("No malware is found", "Keine Schadsoftware gefunden")},
		{posture.PasswordRules, m.T("Long passwords are required", "Lange Passwörter sind Pflicht")},
		{posture.ScreenLock, m.T("Screen locks by itself", "Bildschirm sperrt sich selbst")},
		{posture.SecurityUpdates, m.T("Security updates are installed", "Sicherheitsupdates sind installiert")},
		{posture.Reboot, m.T("No restart is waiting", "Kein Neustart steht aus")},
	}
}
