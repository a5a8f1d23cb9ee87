import type { RuleSentence } from "./en.rules";

const { round } = Math;
const look = "Sehen Sie in der Live-Ansicht nach, was dort läuft.";
const events = "Lesen Sie sie in den Ereignissen des Geräts.";
const expiry = (days: number): string => (days <= 0 ? "ist abgelaufen" : days < 2 ? "läuft binnen zwei Tagen ab" : `läuft in ${round(days)} Tagen ab`);

const sentences: Record<string, RuleSentence> = {
	MachineDown: (device) => [`${device} ist offline`, "Prüfen Sie, ob es eingeschaltet und mit dem Netzwerk verbunden ist."],
	ControllerCutOff: (device) => [`Controller ${device} erreicht kein anderes Gerät mehr`, "Prüfen Sie seine Netzwerkverbindung und seine Firewall."],
	ControllerOverloaded: (device) => [`Controller ${device} ist überlastet und kann daher nicht erkennen, welche Geräte offline sind`, "Sehen Sie nach, was dort sonst läuft, oder geben Sie ihm mehr Prozessorkerne oder Arbeitsspeicher."],
	ControllerStorageFailing: (device) => [`Controller ${device} kann keine Messwerte speichern und übersieht daher Alarme: Sein Datenträger ist voll oder defekt`, "Schaffen Sie Platz auf dem Datenträger seines Zustandsordners. Die Geräte bewahren ihre Messwerte so lange auf."],
	PrimaryStorageFailing: (device) => [`Controller ${device} kann den primären Metrikspeicher nicht nutzen`, "Prüfen Sie diesen Speicher. Die Ursache nennt warren status auf dem Controller. Neue Messwerte bleiben so lange auf den Controllern."],
	DiskFull: (device, mount, used) => [`${device}: Datenträger ${mount} ist zu ${round(used * 100)} % belegt`, "Löschen Sie Dateien, oder vergrößern Sie das Dateisystem."],
	DiskFillingUp: (device, mount, hours) => [`${mount} auf ${device} ist in etwa ${round(hours)} Std. voll`, "Finden Sie heraus, was wächst, oder vergrößern Sie das Dateisystem."],
	DiskFailing: (device, disk, value) =>
		value === 2
			? [`Die Temperatur des Datenträgers ${disk} von ${device} liegt außerhalb des zulässigen Bereichs`, "Prüfen Sie die Lüfter und den Luftstrom."]
			: [`Datenträger ${disk} von ${device} droht auszufallen`, "Prüfen Sie die Sicherung, und tauschen Sie ihn dann aus."],
	MountUnreadable: (device, mount) => [`${mount} auf ${device} antwortet nicht, der freie Platz ist unbekannt`, "Prüfen Sie den Dateiserver oder Datenträger, oder hängen Sie es aus."],
	MountReadOnly: (device, mount) => [`${mount} auf ${device} ist nach Fehlern schreibgeschützt`, "Lesen Sie das Kernel-Protokoll, prüfen Sie den Datenträger, und reparieren Sie das Dateisystem."],
	ArrayDegraded: (device, array) => [`Der RAID-Verbund ${array} von ${device} ist beeinträchtigt`, "Prüfen Sie die Sicherung, und suchen Sie dann den ausgefallenen Datenträger."],
	CertificateUnreadable: (device, file) => [`Das Zertifikat ${file} auf ${device} fehlt oder ist nicht lesbar`, "Stellen Sie die Datei wieder her, oder entfernen Sie sie aus watch-certificates."],
	PackageListsOld: (device, _, days) => [`Die Paketlisten von ${device} sind ${round(days)} Tage alt, Sicherheitsupdates können unbemerkt ausstehen`, "Prüfen Sie, ob die Paketquellen antworten und täglich abgerufen werden."],
	InventoryUnreadable: (device, section) => [`Der Abschnitt ${section} des Inventars von ${device} ist nicht lesbar`, "Den Grund nennt das Inventar des Geräts."],
	SeriesOmitted: (device, kind, n) =>
		kind === "device"
			? [`Die Quelle ${device} lässt ${round(n)} Geräte aus`, "Erhöhen Sie ihre Option max-devices."]
			: [`In den Messwerten von ${device} fehlen ${round(n)} Einträge der Art ${kind}`, "Die kritischsten bleiben erhalten und lösen weiter Alarme aus."],
	InodesLow: (device, mount, used) => [`${mount} auf ${device} hat ${round(used * 100)} % seiner Inodes belegt`, "Suchen Sie ein Verzeichnis mit sehr vielen kleinen Dateien."],
	ServiceFailed: (device, service) => [`${service} ist auf ${device} fehlgeschlagen`, "Lesen Sie das Protokoll des Dienstes, und starten Sie ihn dann neu."],
	CheckFailing: (device, check, code) => [`Die Prüfung ${check} schlägt auf ${device} mit Exit-Code ${round(code)} fehl`, "Lesen Sie ihre Ausgabe auf der Seite des Jobs."],
	MemoryLow: (device, _, used) => [`Der Arbeitsspeicher von ${device} ist zu ${round(used * 100)} % belegt`, look],
	LoadHigh: (device, _, load) => [`${device} hat eine Last von ${String(round(load * 10) / 10).replace(".", ",")} je Kern`, look],
	CPUBusy: (device, _, used) => [`Die CPU von ${device} ist zu ${round(used * 100)} % ausgelastet`, look],
	ClockOff: (device, _, seconds) => [`Die Uhr von ${device} geht um ${seconds < 60 ? `${round(seconds)} Sek.` : `${round(seconds / 60)} Min.`} falsch`, "Prüfen Sie dort den Zeitabgleich, oder auf den Controllern, wenn es alle Geräte betrifft."],
	VirusFound: (device) => [`Der Virenscanner hat auf ${device} Schadsoftware gefunden`, "Lesen Sie sein Protokoll, entfernen Sie die Dateien, und prüfen Sie erneut."],
	VirusScannerOutdated: (device, _, days) => [`Die Virensignaturen auf ${device} sind ${round(days)} Tage alt`, "Prüfen Sie, ob die Aktualisierung des Scanners läuft."],
	NewAdmin: (device, user) => [`${user} ist jetzt Administrator von ${device}`, "Klären Sie, ob das beabsichtigt war."],
	NewListener: (device, listener) => [`${device} nimmt jetzt auf ${listener} Verbindungen an`, "Klären Sie, ob das beabsichtigt ist."],
	FailedLogins: (device, _, n) => [`Auf ${device} sind in der letzten Stunde ${round(n)} Anmeldungen fehlgeschlagen`, "Suchen Sie die Quelle im Anmeldeprotokoll, und sperren Sie sie."],
	FirewallOff: (device) => [`Die Firewall von ${device} wurde ausgeschaltet`, "Schalten Sie sie wieder ein, und klären Sie die Ursache."],
	CertificateExpiring: (device, file, days) => [`Das Zertifikat ${file} auf ${device} ${expiry(days)}`, "Erneuern Sie es, und laden Sie die Dienste neu, die es verwenden."],
	SecurityUpdatesPending: (device, _, n) => [`Auf ${device} stehen Sicherheitsupdates aus: ${round(n)}`, "Installieren Sie sie auf der Seite „Patches“."],
	SecurityUpdatesUnknown: (device) => [`Ob auf ${device} Sicherheitsupdates ausstehen, ist unbekannt`, "Den Grund nennt die Seite „Patches“."],
	RebootPending: (device) => [`${device} braucht einen Neustart, um ein Update abzuschließen`, "Starten Sie das Gerät bei Gelegenheit neu."],
	BackupMissing: (device, backup, hours) => [`Die Sicherung ${backup} von ${device} ist seit ${hours < 48 ? `${round(hours)} Std.` : `${Math.floor(hours / 24)} Tagen`} nicht gelaufen`, "Lesen Sie ihr Protokoll, und starten Sie sie dann."],
	BackupFailed: (device, plan) => [`Die Sicherung ${plan} von ${device} ist fehlgeschlagen`, "Beheben Sie die Ursache, und starten Sie die Sicherung dann erneut."],
	BackupNever: (device, plan) => [`Die Sicherung ${plan} von ${device} ist noch nie gelaufen`, "Prüfen Sie, ob das Gerät eingeschaltet und warren dort aktuell ist."],
	BackupOverdue: (device, plan) => [`Die Sicherung ${plan} von ${device} ist überfällig`, "Prüfen Sie, ob das Gerät und sein Sicherungsspeicher eingeschaltet sind."],
	BackupPartial: (device, plan) => [`Die Sicherung ${plan} von ${device} ist unvollständig`, "Machen Sie das Fehlende lesbar, oder nehmen Sie es aus dem Plan."],
	BackupShrunk: (device, plan) => [`Die Sicherung ${plan} von ${device} ist plötzlich weniger als halb so groß`, "Klären Sie, ob Daten verloren gegangen sind."],
	BackupUnverified: (device, plan) => [`Die Sicherung ${plan} von ${device} wurde zu lange nicht geprüft`, "Sehen Sie nach dem Sicherungsspeicher, und starten Sie dann die Prüfung."],
	SupportEnded: (device, system) => [`${system} auf ${device} erhält keine Sicherheitsupdates mehr`, "Aktualisieren Sie das System, oder ersetzen Sie das Gerät. Verlängert ein Vertrag den Support, schalten Sie diesen Alarm dafür ab."],
	VulnerabilityExploited: (device) => [`${device} hat Schwachstellen, die Angreifer ausnutzen`, "Installieren Sie die Korrektur auf der Seite „Patches“ unter „Schwachstellen“."],
	VulnerabilityFeedOld: (_, feed) => [`Der Feed ${feed} ist veraltet oder fehlt, neue Schwachstellen bleiben daher unbemerkt`, "Sein Alter und den Grund nennt die Seite „Patches“ unter „Schwachstellen“."],
	UnusualLoad: (device) => [`Die Last auf ${device} ist weit höher als üblich`, look],
	UnusualTraffic: (device) => [`Der Netzwerkverkehr von ${device} ist weit höher als üblich`, look],
	DeviceDown: (device) => [`${device} ist offline`, "Prüfen Sie Stromversorgung und Netzwerkverbindung, und testen Sie dann seine Quelle."],
	SourceDown: (source) => [`Die Quelle ${source} ist offline, der Status ihrer Geräte ist daher unbekannt`, "Prüfen Sie den Dienst und die Zugangsdaten, und testen Sie dann die Quelle."],
	SensorSilent: (device) => [`${device} meldet sich nicht mehr`, "Prüfen Sie Batterie oder Stromversorgung und die Funkverbindung."],
	SensorBatteryLow: (device) => [`Die Batterie von ${device} ist schwach`, "Tauschen Sie die Batterie aus, oder laden Sie sie."],
	SensorDrift: (device, setting) => [`${device} meldet für ${setting} einen anderen Wert als vorgegeben`, "Vergleichen Sie beide auf der Seite des Sensors, und senden Sie die Einstellung erneut."],
	SensorHigh: (device, name, value) => [`${name} von ${device} liegt mit ${value.toLocaleString("de-DE")} über der Grenze`, "Prüfen Sie den Ort und den Sensor."],
	SensorLow: (device, name, value) => [`${name} von ${device} liegt mit ${value.toLocaleString("de-DE")} unter der Grenze`, "Prüfen Sie den Ort und den Sensor."],
	SensorUnusual: (device, name) => [`${name} von ${device} liegt weit außerhalb des üblichen Bereichs`, "Prüfen Sie den Ort und den Sensor."],
	NoPoller: (device) => [`${device} hat keinen funktionierenden Poller`, "Den Grund nennt die Seite „Quellen“."],
	SupplyLow: (device, supply, left) => [`${supply} von ${device} geht zur Neige${left >= 0 ? `: noch ${round(left * 100)} %` : ""}`, "Bestellen Sie Ersatz."],
	PrinterFault: (device, fault) => [`${device} meldet eine Störung: ${fault}`, "Lassen Sie jemanden nach dem Drucker sehen."],
	OnBattery: (device) => [`${device} läuft auf Batterie`, "Prüfen Sie das Stromnetz, und fahren Sie die angeschlossenen Geräte herunter, bevor die Batterie leer ist."],
	BatteryLow: (device) => [`Die Batterie von ${device} ist fast leer`, "Fahren Sie die angeschlossenen Geräte jetzt herunter, sofern sie nicht geladen wird."],
	BatteryBad: (device) => [`Die Batterie von ${device} ist verschlissen oder defekt`, "Tauschen Sie die Batterie aus."],
	ComponentFailing: (device, part, value) => [`${part} von ${device} ${value >= 2 ? "ist ausgefallen" : "meldet eine Warnung"}`, "Prüfen Sie das Teil und seine Kabel, und tauschen Sie es aus, wenn der Fehler bleibt."],
	DeviceProblem: (device, problem) => [`${device} meldet ein Problem: ${problem}`, "Suchen Sie die Ursache im Protokoll oder in der Verwaltungsoberfläche des Geräts."],
	UplinkDown: (device, port) => [`Uplink ${port} von ${device} ist getrennt`, "Prüfen Sie das Kabel und die Gegenstelle. Wird die Verbindung nicht mehr gebraucht, deaktivieren Sie den Port."],
	UplinkErrors: (device, port, rate) => [`Uplink ${port} von ${device} hat ${String(round(rate * 10) / 10).replace(".", ",")} Fehler pro Sekunde`, "Tauschen Sie Kabel oder Transceiver, und vergleichen Sie Geschwindigkeit und Duplex an beiden Enden."],
	CriticalMessage: (device) => [`${device} hat eine kritische Trap- oder Protokollmeldung gesendet`, events],
	MessageMatched: (device) => [`${device} hat eine Meldung gesendet, die zu einem Muster seiner Quelle passt`, events],
	UnusualLogins: (device, _, n) => [`Auf ${device} gab es ${round(n)} Anmeldungen in einer Stunde, weit mehr als üblich`, "Sehen Sie nach, wer angemeldet ist."],
};

export const rule = (name: string): RuleSentence | undefined => (Object.hasOwn(sentences, name) ? sentences[name] : undefined);
