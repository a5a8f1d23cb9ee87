package report

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect/v2"

	"warren/fleet"
	"warren/internal/rpc"
)

// Language is the language of a report: "en" or "de". Any other value counts as English.
type Language string

// German is the one language besides English.
const German Language = "de"

// ParseLanguage returns the Language with the given code, or an error if there are no reports in
// that language. An empty code gives the empty Language.
func ParseLanguage(code string) (Language, error) {
	switch l := Language(strings.ToLower(code)); l {
	case "", "en", German:
		return l, nil
	}
	return "", rpc.Refuse(connect.CodeInvalidArgument, "--language en, or --language de", "there are no reports in the language %.20q", code)
}

// T formats the English or the German text with args, as fmt.Sprintf does. Callers pass both texts,
// so that no translation can be missing.
func (l Language) T(english, german string, args ...any) string {
	format := english
	if l == German {
		format = german
	}
	return fmt.Sprintf(format, args...)
}

// Count returns n followed by a noun in the singular or plural. The English plural is formed by
// adding an s.
func (l Language) Count(n int, english, germanOne, germanMany string) string {
	if n == 1 {
		return "1 " + l.T(english, germanOne)
	}
	return strconv.Itoa(n) + " " + l.T(english+"s", germanMany)
}

// Machines returns a phrase such as "3 machines". dative selects the German form that follows a
// preposition such as "auf".
func (l Language) Machines(n int, dative bool) string {
	if dative {
		return l.Count(n, "machine", "Gerät", "Geräten")
	}
	return l.Count(n, "machine", "Gerät", "Geräte")
}

// Devices is like Machines, for devices of which some may have no agent, such as switches.
func (l Language) Devices(n int, dative bool) string {
	if l == German {
		return l.Machines(n, dative)
	}
	return l.Count(n, "device", "", "")
}

// Decimal converts a number that is written with a decimal point to the language's notation.
func (l Language) Decimal(number string) string {
	if l == German {
		return strings.NewReplacer(".", ",", "%", "\u00a0%").Replace(number)
	}
	return number
}

// Code returns the language's code, as HTML's lang attribute takes it.
func (l Language) Code() string { return l.T("en", "de") }

func (l Language) formatTime(t time.Time) string {
	return t.Format(l.T(minuteLayout, "02.01.2006 15:04"))
}

// translateWord translates one of the fixed values of cells for the page. CSV keeps these values in
// English.
func (l Language) translateWord(english string) string {
	if l != German {
		return english
	}
	if german, known := map[string]string{
		"yes": "ja", "no": "nein", "critical": "kritisch", "warning": "Warnung", "ok": "in Ordnung", "unknown": "unbekannt", "private": "privat",
		"nothing yet": "noch nichts gemeldet", "not asked": "nicht gefragt", "not shared": "nicht freigegeben",
		"switch": "Switch", "printer": "Drucker", "ups": "USV", "storage": "Speicher", "server": "Server", "vm": "VM",
		"router": "Router", "firewall": "Firewall", "access point": "Access Point", "pdu": "Stromverteiler",
		"sensor": "Sensor", "service": "Dienst", "other": "Sonstiges",
	}[english]; known {
		return german
	}
	return english
}

// RuleTitle returns a few plain words that say what an alert of the named default rule means. It
// returns "" for other rules.
func (l Language) RuleTitle(name string) string {
	for _, r := range ruleTitles {
		if r[0] == name {
			return l.T(r[1], r[2])
		}
	}
	return ""
}

//nolint:gochecknoglobals // never written
var ruleTitles = [...][3]string{
	{"MachineDown", "Not reachable", "Nicht erreichbar"},
	{"DeviceDown", "Not reachable", "Nicht erreichbar"},
	{"SourceDown", "Source of devices not reachable", "Gerätequelle nicht erreichbar"},
	{"NoPoller", "Monitoring interrupted", "Überwachung unterbrochen"},
	{"SupplyLow", "Printer supply low", "Verbrauchsmaterial fast leer"},
	{"PrinterFault", "Printer fault", "Druckerstörung"},
	{"OnBattery", "Power failure, running on battery", "Stromausfall, Batteriebetrieb"},
	{"BatteryLow", "Battery low", "Batterie fast leer"},
	{"BatteryBad", "Battery worn out", "Batterie verschlissen"},
	{"ComponentFailing", "Hardware fault", "Hardwarefehler"},
	{"DeviceProblem", "The device reports a problem", "Das Gerät meldet ein Problem"},
	{"UplinkDown", "Network link down", "Netzwerkverbindung ausgefallen"},
	{"UplinkErrors", "Errors on a network link", "Fehler auf einer Netzwerkverbindung"},
	{"CriticalMessage", "Critical message from the device", "Kritische Meldung des Geräts"},
	{"MessageMatched", "Watched message from the device", "Überwachte Meldung des Geräts"},
	{"SensorSilent", "Sensor silent", "Sensor meldet sich nicht"},
	{"SensorDrift", "Sensor setting changed", "Sensoreinstellung weicht ab"},
	{"SensorBatteryLow", "Sensor battery low", "Sensorbatterie fast leer"},
	{"SensorHigh", "Sensor reading above its limit", "Messwert über der Grenze"},
	{"SensorLow", "Sensor reading below its limit", "Messwert unter der Grenze"},
	{"SensorUnusual", "Unusual sensor reading", "Ungewöhnlicher Messwert"},
	{"DiskFull", "Disk almost full", "Datenträger fast voll"},
	{"MountUnreadable", "Drive does not answer", "Laufwerk antwortet nicht"},
	{"MountReadOnly", "Drive read-only after errors", "Laufwerk nach Fehlern schreibgeschützt"},
	{"DiskFailing", "Disk failing", "Datenträger defekt"},
	{"ArrayDegraded", "Disk array degraded", "Datenträgerverbund beeinträchtigt"},
	{"ServiceFailed", "Service failed", "Dienst ausgefallen"},
	{"CheckFailing", "Check failed", "Prüfung fehlgeschlagen"},
	{"VirusFound", "Malware found", "Schadsoftware gefunden"},
	{"NewAdmin", "New administrator", "Neuer Administrator"},
	{"CertificateExpiring", "Certificate expiring", "Zertifikat läuft ab"},
	{"CertificateUnreadable", "Certificate missing or unreadable", "Zertifikat fehlt oder ist unlesbar"},
	{"InventoryUnreadable", "Inventory partly unreadable", "Inventar teilweise unlesbar"},
	{"SeriesOmitted", "Some readings left out", "Messwerte ausgelassen"},
	{"InodesLow", "Too many files on a disk", "Zu viele Dateien auf einem Datenträger"},
	{"MemoryLow", "Memory almost used up", "Arbeitsspeicher knapp"},
	{"LoadHigh", "High load", "Hohe Last"},
	{"CPUBusy", "Processor overloaded", "Prozessor ausgelastet"},
	{"ClockOff", "Clock wrong", "Uhr geht falsch"},
	{"PackageListsOld", "List of updates out of date", "Updateliste veraltet"},
	{"NewListener", "New network port open", "Neuer Netzwerkport offen"},
	{"FailedLogins", "Many failed logins", "Viele fehlgeschlagene Anmeldungen"},
	{"FirewallOff", "Firewall switched off", "Firewall ausgeschaltet"},
	{"LoginAfterFailures", "Login after many failures", "Anmeldung nach vielen Fehlversuchen"},
	{"AdminFromNewNetwork", "Administrator from a new network", "Administrator aus neuem Netzwerk"},
	{"NewSSHKey", "New SSH key", "Neuer SSH-Schlüssel"},
	{"PortExposed", "Port open to everybody", "Port für alle offen"},
	{"VirusProtectionOff", "Virus protection switched off", "Virenschutz ausgeschaltet"},
	{"OutlierMemory", "Memory use unlike similar machines", "Arbeitsspeicher weicht von ähnlichen Geräten ab"},
	{"OutlierDiskWrites", "Disk writes unlike similar machines", "Schreiblast weicht von ähnlichen Geräten ab"},
	{"OutlierTraffic", "Traffic unlike similar machines", "Netzwerkverkehr weicht von ähnlichen Geräten ab"},
	{"DiskFillingUp", "Disk filling up", "Datenträger läuft voll"},
	{"SecurityUpdatesPending", "Security updates waiting", "Sicherheitsupdates stehen aus"},
	{"SecurityUpdatesUnknown", "Security updates unknown", "Sicherheitsupdates unbekannt"},
	{"RebootPending", "Restart needed", "Neustart nötig"},
	{"VirusScannerOutdated", "Virus signatures out of date", "Virensignaturen veraltet"},
	{"BackupMissing", "Backup missing", "Datensicherung fehlt"},
	{BackupFailed, "Backup failed", "Datensicherung fehlgeschlagen"},
	{BackupNever, "No backup yet", "Noch keine Datensicherung"},
	{BackupOverdue, "Backup overdue", "Datensicherung überfällig"},
	{BackupPartial, "Backup incomplete", "Datensicherung unvollständig"},
	{BackupShrunk, "Backup suddenly much smaller", "Datensicherung plötzlich viel kleiner"},
	{BackupUnverified, "Backup not verified for too long", "Datensicherung zu lange ungeprüft"},
	{fleet.SupportEnded, "System without security updates", "System ohne Sicherheitsupdates"},
	{fleet.VulnerabilityExploited, "Vulnerability that attackers exploit", "Von Angreifern ausgenutzte Schwachstelle"},
	{fleet.VulnerabilityFeedOld, "Security advisories out of date", "Sicherheitshinweise veraltet"},
	{fleet.RequestWaiting, "Proposed job waiting", "Vorgeschlagener Job wartet"},
	{"UnusualLoad", "Unusual load", "Ungewöhnliche Last"},
	{"UnusualTraffic", "Unusual network traffic", "Ungewöhnlicher Netzwerkverkehr"},
	{"UnusualLogins", "Unusually many logins", "Ungewöhnlich viele Anmeldungen"},
}
