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

// joined leaves out the empty parts.
func joined(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

// percent rounds down to two decimals, or three near the target, so that what misses the target or
// 100% never reads as if it met it.
func (m *month) percent(v float64) string {
	if math.IsNaN(v) {
		return dash
	}
	scale := 100.0
	if v >= m.target && math.Floor(v*scale+1e-6)/scale < m.target {
		scale = 1000
	}
	return m.Decimal(strconv.FormatFloat(math.Floor(v*scale+1e-6)/scale, 'f', -1, 64) + "%")
}

func (m *month) whole(percent float64) string { return m.percent(math.Floor(percent)) }

func (m *month) duration(seconds int64) string {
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

func (m *month) at(seconds int64) time.Time { return time.Unix(seconds, 0).In(m.now.Location()) }

func (m *month) nameOf(t time.Time) string {
	german := strings.Fields("Januar Februar März April Mai Juni Juli August September Oktober November Dezember")
	return m.T(t.Month().String(), german[t.Month()-1])
}

func (m *month) monthName(t time.Time) string { return fmt.Sprint(m.nameOf(t), " ", t.Year()) }

func (m *month) date(t time.Time) string { return m.T("%d %s", "%d. %s", t.Day(), m.monthName(t)) }

// moment has the year only outside that of the report.
func (m *month) moment(seconds int64) string {
	t := m.at(seconds)
	if t.Year() != m.from.Year() {
		return t.Format(m.T("2 Jan 2006, 15:04", "02.01.2006, 15:04"))
	}
	return t.Format(m.T("2 Jan, 15:04", "02.01., 15:04"))
}

func (m *month) title() string {
	return m.T("IT report for %s: %s", "IT-Bericht %s: %s", m.monthName(m.from), m.customer)
}

// list names the first few, and counts the others.
func (m *month) list(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return m.T("%s and %d more", "%s und %d weitere", strings.Join(names[:most-1], ", "), len(names)-most+1)
}

func names(machines []*machine) (out []string) {
	for _, d := range machines {
		out = append(out, d.Name)
	}
	return out
}

// checks are the ids of the posture checks, each with what passing it means.
func (m *month) checks() [][2]string {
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
