package notify

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/safetext"
)

// language is the language of a receiver's messages. The zero value is English.
type language string

const (
	english language = ""
	german  language = "de"
)

// translate returns a fixed phrase of a message in the language. An unknown phrase stays English.
func (l language) translate(phrase string) string {
	if l != german {
		return phrase
	}

	if translation, known := map[string]string{
		firing: "ausgelöst", resolved: "behoben", "no longer present": "nicht mehr vorhanden", fleet.SwitchedOff: "abgeschaltet",
		"critical": "kritisch", "warning": "Warnung", "info": "Hinweis", " on ": " auf ", "%d alerts (%s)": "%d Alarme (%s)",
		"Was: ": "Zuvor: ", "Machines: ": "Geräte: ", "Site: ": "Standort: ", "Customer: ": "Kunde: ", "Started: ": "Beginn: ",
		"Ended: ": "Ende: ", "Reason: ": "Grund: ", "Escalated: ": "Eskaliert: ", "What to do: ": "Was zu tun ist: ",
		"Acknowledge: ": "Bestätigen: ", "Notification ": "Benachrichtigung ", "not acknowledged within ": "nicht bestätigt binnen ",
		"Affects: ": "Betrifft: ", "and others": "und weitere", "and %d more": "und %d weitere", "grouped": "zusammengefasst", fleet.RiskAccepted: "Risiko akzeptiert",
		" at ": " bei ", "%d customers": "%d Kunden", " and elsewhere": " und anderswo", "Open in the console": "In der Konsole öffnen",
		"Threshold: ": "Schwellenwert: ", "Device: ": "Gerät: ", "Priority: ": "Priorität: ", "From: ": "Von: ", "Assigned to: ": "Zugewiesen an: ", "Answer due: ": "Antwort fällig: ",
		headingNewTicket: "Neues Ticket", headingNewReply: "Neue Antwort", headingAlertedAgain: "Erneuter Alarm", headingMissedDeadline: "Frist verpasst",
		"And %d more; see them all with: warren alerts":   "Und %d weitere; alle zeigt: warren alerts",
		"This is a test sent by %s. No action is needed.": "Dies ist ein Test von %s. Es ist nichts zu tun.",
	}[phrase]; known {
		return translation
	}
	return phrase
}

// localNotice converts an alert to a notice in the language. It translates the texts of default
// rules and of deadlines, but not the text that people have written in their own rules.
func (l language) localNotice(a *fleetv1.Alert) *notice {
	n := newNotice(l, a)
	if names := operationNames(a, l); names != "" {
		n.Annotations["operations"] = safetext.Shorten(names, maxLabelBytes/2)
	}
	if l == german && a.GetRow() != "" {
		n.Annotations["summary"], n.Annotations["action"] = germanDeadline(a)
	}

	// texts[0] is the template of the summary, and texts[1] is the action.
	texts, known := germanRules()[a.GetName()]
	// The alert of a saved search has no entry in germanRules, so its texts are built here.
	if search := a.GetLabels()["search"]; search != "" {
		texts = [2]string{"{device} passt zur Suche " + search, "Die Geräte zeigt: warren devices " + search}
		known = true
	}
	if l != german || !a.GetDefaultRule() || !known {
		return n
	}

	if advice, ok := germanAdvice()[a.GetAnnotations()["advice"]]; ok {
		texts[1] = advice
	}

	// An alert that groups several machines has a summary of its own.
	device := a.GetDevice()
	switch count := len(a.GetMachines()); {
	case count == 1:
		device = a.GetMachines()[0].GetDevice()
	case count > 1 && a.GetCause() == "source":
		texts[0] = fmt.Sprintf("%d Geräte von {thing} haben den Alarm %s", count, a.GetName())
	case count > 1 && a.GetCause() == "unpolled":
		texts[0] = fmt.Sprintf("%d Geräte haben keinen funktionierenden Poller", count)
	case count > 1:
		texts = [2]string{fmt.Sprintf("%d Geräte sind offline", count), "Prüfen Sie dort die Stromversorgung und die Internetverbindung."}
	}

	formatNumber := func(v float64) string {
		return strings.Replace(strconv.FormatFloat(math.Round(v*10)/10, 'f', -1, 64), ".", ",", 1)
	}
	summary := strings.NewReplacer("{device}", device, "{thing}", a.GetThing(), "{n}", formatNumber(math.Round(a.GetValue())),
		"{value}", formatNumber(a.GetValue()), "{percent}", formatNumber(a.GetValue()*100)+" %", "{whole percent}", formatNumber(math.Round(a.GetValue()*100))+" %").Replace(texts[0])
	if output := a.GetAnnotations()["output"]; output != "" {
		summary += ": " + output
	}

	if t := a.GetThreshold(); t != nil {
		appliesTo := map[string]string{"": "alle Geräte", "customer": "diesen Kunden", "site": "diesen Standort", "device": "dieses Gerät"}[t.GetOn()]
		threshold := fmt.Sprintf("%s, festgelegt für %s", strings.Replace(fleet.FormatQuantity(t.GetValue(), a.GetThresholdUnit()), ".", ",", 1), appliesTo)
		// If the alert has its threshold in an annotation, translate it there. Otherwise the
		// threshold goes at the end of the summary.
		if n.Annotations["threshold"] != "" {
			n.Annotations["threshold"] = threshold
		} else {
			summary += " (Schwellenwert " + threshold + ")"
		}
	}

	n.Annotations["summary"], n.Annotations["action"] = safetext.Shorten(summary, maxLabelBytes/2), texts[1]
	return n
}

// germanAdvice maps each value of the annotation "advice" to the action in German.
func germanAdvice() map[string]string {
	return map[string]string{
		"credentials": "Das Gerät antwortet, lehnt aber die Anmeldung ab. Prüfen Sie die Zugangsdaten seiner Quelle.",
		"service":     "Das Gerät antwortet, aber nicht wie erwartet. Lesen Sie das Protokoll seines Dienstes.",
		"port":        "Prüfen Sie, ob sein Dienst läuft und diesen Port verwendet, und ob eine Firewall den Poller abweist.",
		"name":        "Prüfen Sie den Namen in seiner Quelle und den DNS-Server seines Pollers.",
		"certificate": "Das Gerät antwortet, aber sein Zertifikat wird nicht akzeptiert. Erneuern Sie es, oder korrigieren Sie die Quelle.",
		"other":       "Beheben Sie die Ursache, die der Alarm nennt, und testen Sie dann die Quelle.",
	}
}

// germanRules maps the name of each default rule to its summary and its action in German.
// localNotice fills in the summary's placeholders, such as {device}.
func germanRules() map[string][2]string {
	const (
		checkProcesses = "Sehen Sie nach, was dort läuft."
		readEvents     = "Lesen Sie sie in den Ereignissen des Geräts."
		checkPower     = "Prüfen Sie die Stromversorgung und die Netzwerkverbindung."
		askIfIntended  = "Klären Sie, ob das beabsichtigt war."
	)

	return map[string][2]string{
		"MachineDown":            {"{device} ist offline", checkPower},
		"DeviceDown":             {"{device} ist offline", checkPower},
		"ControllerCutOff":       {"Controller {device} erreicht kein anderes Gerät mehr", "Prüfen Sie seine Netzwerkverbindung und seine Firewall."},
		"ControllerOverloaded":   {"Controller {device} ist überlastet und kann daher nicht erkennen, welche Geräte offline sind", "Sehen Sie nach, was dort sonst läuft, oder geben Sie ihm mehr Prozessorkerne oder Arbeitsspeicher."},
		"PrimaryStorageFailing":  {"Controller {device} kann den primären Metrikspeicher nicht nutzen", "Prüfen Sie diesen Speicher. Die Ursache nennt warren status auf dem Controller. Neue Messwerte bleiben so lange auf den Controllern."},
		"SourceDown":             {"Die Quelle {device} ist offline, der Status ihrer Geräte ist daher unbekannt", "Prüfen Sie den Dienst und die Zugangsdaten."},
		"NoPoller":               {"{device} hat keinen funktionierenden Poller", "Den Grund nennt: warren sources"},
		"SupplyLow":              {"{thing} von {device} geht zur Neige", "Bestellen Sie Ersatz."},
		"PrinterFault":           {"{device} meldet eine Störung: {thing}", "Lassen Sie jemanden nach dem Drucker sehen."},
		"OnBattery":              {"{device} läuft auf Batterie", "Prüfen Sie das Stromnetz, und fahren Sie die angeschlossenen Geräte rechtzeitig herunter."},
		"BatteryLow":             {"Die Batterie von {device} ist fast leer", "Fahren Sie die angeschlossenen Geräte jetzt herunter, sofern sie nicht geladen wird."},
		"BatteryBad":             {"Die Batterie von {device} ist verschlissen oder defekt", "Tauschen Sie die Batterie aus."},
		"ComponentFailing":       {"{thing} von {device} meldet einen Fehler", "Prüfen Sie das Teil und seine Kabel."},
		"DeviceProblem":          {"{device} meldet ein Problem: {thing}", "Suchen Sie die Ursache im Protokoll oder in der Verwaltungsoberfläche des Geräts."},
		"UplinkDown":             {"Uplink {thing} von {device} ist getrennt", "Prüfen Sie das Kabel und die Gegenstelle."},
		"UplinkErrors":           {"Uplink {thing} von {device} hat {value} Fehler pro Sekunde", "Tauschen Sie Kabel oder Transceiver."},
		"CriticalMessage":        {"{device} hat eine kritische Trap- oder Protokollmeldung gesendet", readEvents},
		"MessageMatched":         {"{device} hat eine Meldung gesendet, die zu einem Muster seiner Quelle passt", readEvents},
		"SensorSilent":           {"{device} meldet sich nicht mehr", "Prüfen Sie Batterie oder Stromversorgung und die Funkverbindung."},
		"SensorDrift":            {"{device} meldet für {thing} einen anderen Wert als vorgegeben", "Senden Sie die Einstellung erneut."},
		"SensorBatteryLow":       {"Die Batterie von {device} ist schwach", "Tauschen Sie die Batterie aus, oder laden Sie sie."},
		"SensorHigh":             {"{thing} von {device} liegt über der Grenze", "Prüfen Sie den Ort und den Sensor."},
		"SensorLow":              {"{thing} von {device} liegt unter der Grenze", "Prüfen Sie den Ort und den Sensor."},
		"SensorUnusual":          {"{thing} von {device} liegt weit außerhalb des üblichen Bereichs", "Prüfen Sie den Ort und den Sensor."},
		"DiskFull":               {"{device}: Datenträger {thing} ist zu {whole percent} belegt", "Löschen Sie Dateien, oder vergrößern Sie das Dateisystem."},
		"DiskFillingUp":          {"{thing} auf {device} ist in etwa {n} Std. voll", "Finden Sie heraus, was wächst, oder vergrößern Sie das Dateisystem."},
		"DiskFailing":            {"Datenträger {thing} von {device} droht auszufallen", "Prüfen Sie die Sicherung und seine Temperatur, und tauschen Sie ihn dann aus."},
		"MountUnreadable":        {"{thing} auf {device} antwortet nicht, der freie Platz ist unbekannt", "Prüfen Sie den Dateiserver oder Datenträger."},
		"MountReadOnly":          {"{thing} auf {device} ist nach Fehlern schreibgeschützt", "Prüfen Sie den Datenträger, und reparieren Sie das Dateisystem."},
		"ArrayDegraded":          {"Der RAID-Verbund {thing} von {device} ist beeinträchtigt", "Prüfen Sie die Sicherung, und suchen Sie dann den ausgefallenen Datenträger."},
		"ServiceFailed":          {"{thing} ist auf {device} fehlgeschlagen", "Lesen Sie das Protokoll des Dienstes, und starten Sie ihn dann neu."},
		"CheckFailing":           {"Die Prüfung {thing} schlägt auf {device} mit Exit-Code {n} fehl", "Lesen Sie ihre Ausgabe."},
		"VirusFound":             {"Der Virenscanner hat auf {device} Schadsoftware gefunden", "Lesen Sie sein Protokoll, entfernen Sie die Dateien, und prüfen Sie erneut."},
		"VirusScannerOutdated":   {"Die Virensignaturen auf {device} sind {n} Tage alt", "Prüfen Sie, ob die Aktualisierung des Scanners läuft."},
		"NewAdmin":               {"{thing} ist jetzt Administrator von {device}", askIfIntended},
		"NewListener":            {"{device} nimmt jetzt auf {thing} Verbindungen an", askIfIntended},
		"CertificateExpiring":    {"Das Zertifikat {thing} auf {device} läuft ab (Resttage: {n})", "Erneuern Sie es, und laden Sie die Dienste neu, die es verwenden."},
		"CertificateUnreadable":  {"Das Zertifikat {thing} auf {device} fehlt oder ist nicht lesbar", "Stellen Sie die Datei wieder her."},
		"InventoryUnreadable":    {"Der Abschnitt {thing} des Inventars von {device} ist nicht lesbar", "Den Grund nennt das Inventar des Geräts."},
		"SeriesOmitted":          {"In den Messwerten von {device} fehlen {n} Einträge der Art {thing}", "Schalten Sie den Alarm stumm, wenn so viele beabsichtigt sind."},
		"InodesLow":              {"{thing} auf {device} hat {percent} seiner Inodes belegt", "Suchen Sie ein Verzeichnis mit sehr vielen kleinen Dateien."},
		"MemoryLow":              {"Der Arbeitsspeicher von {device} ist zu {percent} belegt", checkProcesses},
		"LoadHigh":               {"{device} hat eine Last von {value} je Kern", checkProcesses},
		"CPUBusy":                {"Die CPU von {device} ist zu {percent} ausgelastet", checkProcesses},
		"ClockOff":               {"Die Uhr von {device} geht um {n} Sekunden falsch", "Prüfen Sie dort den Zeitabgleich."},
		"PackageListsOld":        {"Die Paketlisten von {device} sind {n} Tage alt", "Prüfen Sie, ob die Paketquellen antworten und täglich abgerufen werden."},
		"FailedLogins":           {"Auf {device} sind in der letzten Stunde {n} Anmeldungen fehlgeschlagen", "Suchen Sie die Quelle im Anmeldeprotokoll, und sperren Sie sie."},
		"FirewallOff":            {"Die Firewall von {device} wurde ausgeschaltet", "Schalten Sie sie wieder ein, und klären Sie die Ursache."},
		"LoginAfterFailures":     {"Die Anmeldung {thing} auf {device} gelang nach vielen Fehlversuchen", "Fragen Sie den Benutzer. War es jemand anderes, ändern Sie das Passwort, und untersuchen Sie das Gerät."},
		"AdminFromNewNetwork":    {"Ein Administrator hat sich aus einem neuen Netzwerk auf {device} angemeldet: {thing}", askIfIntended},
		"NewSSHKey":              {"Ein neuer SSH-Schlüssel hat Zugang zu {device}: {thing}", "Klären Sie, ob das beabsichtigt war, oder entfernen Sie den Schlüssel aus authorized_keys."},
		"PortExposed":            {"Auf {device} ist ein Port für die Verwaltung oder eine Datenbank für alle offen: {thing}", "Beschränken Sie die Regel der Sicherheitsgruppe auf die Adressen, die sie brauchen."},
		"VirusProtectionOff":     {"Der Echtzeit-Virenschutz von {device} wurde ausgeschaltet", "Schalten Sie ihn wieder ein, und klären Sie die Ursache."},
		"OutlierMemory":          {"Die Belegung des Arbeitsspeichers von {device} weicht stark von den Geräten mit demselben Tag ab", checkProcesses},
		"OutlierDiskWrites":      {"Die Schreiblast von {device} weicht stark von den Geräten mit demselben Tag ab", checkProcesses},
		"OutlierTraffic":         {"Der Netzwerkverkehr von {device} weicht stark von den Geräten mit demselben Tag ab", checkProcesses},
		"SecurityUpdatesPending": {"Auf {device} stehen Sicherheitsupdates aus: {n}", "Geben Sie zurückgehaltene Pakete frei, falls es welche gibt, und installieren Sie die Updates."},
		"SecurityUpdatesUnknown": {"Ob auf {device} Sicherheitsupdates ausstehen, ist unbekannt", "Den Grund nennt: warren patches"},
		"RebootPending":          {"{device} braucht einen Neustart, um ein Update abzuschließen", "Starten Sie das Gerät bei Gelegenheit neu."},
		"BackupMissing":          {"Die Sicherung {thing} von {device} ist seit {n} Stunden nicht gelaufen", "Lesen Sie ihr Protokoll, und starten Sie sie dann."},
		"BackupFailed":           {"Die Sicherung {thing} von {device} ist fehlgeschlagen", "Beheben Sie die Ursache, und starten Sie die Sicherung dann erneut."},
		"BackupNever":            {"Die Sicherung {thing} von {device} ist noch nie gelaufen", "Prüfen Sie, ob das Gerät eingeschaltet und warren dort aktuell ist."},
		"BackupOverdue":          {"Die Sicherung {thing} von {device} ist überfällig", "Prüfen Sie, ob das Gerät und sein Sicherungsspeicher eingeschaltet sind."},
		"BackupPartial":          {"Die Sicherung {thing} von {device} ist unvollständig", "Machen Sie das Fehlende lesbar, oder nehmen Sie es aus dem Plan."},
		"BackupShrunk":           {"Die Sicherung {thing} von {device} ist plötzlich weniger als halb so groß", "Klären Sie, ob Daten verloren gegangen sind."},
		"BackupUnverified":       {"Die Sicherung {thing} von {device} wurde zu lange nicht geprüft", "Sehen Sie nach dem Sicherungsspeicher, und starten Sie dann die Prüfung."},
		"SupportEnded":           {"{thing} auf {device} erhält keine Sicherheitsupdates mehr", "Aktualisieren Sie das System, oder ersetzen Sie das Gerät."},
		"VulnerabilityExploited": {"{device} hat Schwachstellen, die Angreifer ausnutzen", "Installieren Sie die Korrektur: warren patches apply GERÄT --exploited"},
		"VulnerabilityFeedOld":   {"Der Feed {thing} ist veraltet oder fehlt, neue Schwachstellen bleiben daher unbemerkt", "Den Grund nennt: warren patches feeds"},
		"RequestWaiting":         {"Ein vorgeschlagener Job für {device} wartet auf eine Entscheidung", "Lesen und unterschreiben oder ablehnen: warren approve --request {thing}"},
		"UnusualLoad":            {"Die Last auf {device} ist weit höher als üblich", checkProcesses},
		"UnusualTraffic":         {"Der Netzwerkverkehr von {device} ist weit höher als üblich", checkProcesses},
		"UnusualLogins":          {"Auf {device} gab es {n} Anmeldungen in einer Stunde, weit mehr als üblich", "Sehen Sie nach, wer angemeldet ist."},
	}
}
