import type { Text } from ".";
import { germanDeadline } from "./de.deadline";
import { e } from "./de.plural";

export const fleet: Text["fleet"] = {
	checking: "Alarme werden geprüft…",
	unchecked: "Alarme können nicht geprüft werden",
	uncheckedHint: "Neue erscheinen, sobald ein Controller antwortet.",
	notAllChecked: "Nicht alle Alarmregeln wurden geprüft",
	overdue: "Die letzte Prüfung ist über zehn Minuten her, oder eine Uhr geht falsch. Führen Sie warren doctor auf den Controllern aus.",
	unavailable: "Die Überwachung ist nicht verfügbar",
	techniciansOnly: "Nur Techniker können Alarme sehen",
	silenced: (n) => `${n} Alarm${e(n)} ${n === 1 ? "ist" : "sind"} stummgeschaltet`,
	silencedHint: "Die Ursache besteht weiter, aber niemand wird benachrichtigt.",
	andMore: (what, n) => `${what} (und ${n} ${n === 1 ? "ähnlicher" : "ähnliche"} Alarm${e(n)})`,
	showMore: (n) => `${n} weitere anzeigen`,
	delete: "Löschen",
	deleteTitle: (name) => `${name} löschen?`,
	alerting: "Mit Alarm",
	without: {
		site: "Ohne Standort",
		customer: "Ohne Kunde",
	},
	usages: {
		hot: {
			title: "Höchste Auslastung",
			limit: "CPU über 80 % (15 Min.)",
		},
		full: {
			title: "Vollste Datenträger",
			limit: "Datenträger zu über 80 % belegt",
		},
		idle: {
			title: "Geringste Auslastung",
			limit: "CPU unter 5 % (1 Std.)",
		},
	},
};

export const alerts: Text["alerts"] = {
	tabs: {
		firing: "Ausgelöst",
		pending: "Unter Beobachtung",
		resolved: "Behoben",
		silences: "Stummschaltungen",
		receivers: "Empfänger",
		rules: "Regeln",
	},
	severities: {
		critical: "kritisch",
		warning: "Warnung",
		info: "Hinweis",
	},
	filter: "Gerät, Standort, Regel, Schweregrad…",
	none: "Kein Alarm ist ausgelöst",
	noAccess: "Sie haben keinen Zugriff auf Alarme",
	hidden: (n) => `Nicht enthalten: ${n} ${n === 1 ? "Gerät, dessen" : "Geräte, deren"} Alarme Sie nicht sehen dürfen. Ein Admin kann Ihnen Zugriff geben.`,
	noneOfYours: "Keine Alarme auf den Geräten, auf die Sie Zugriff haben",
	outage: (n, names) => `${n} Geräte sind offline: ${names}`,
	outageHint: "Sie stehen am selben Ort. Prüfen Sie dort Strom und Internetverbindung.",
	behindSwitch: (name, n, names) => `Der Switch ${name} ist offline, und dahinter ${n} Gerät${e(n)}: ${names}`,
	behindSwitchHint: (name) => `Prüfen Sie zuerst Stromversorgung und Uplink von ${name}.`,
	siteDown: (site, n, names) => `Der Standort ${site} ist nicht erreichbar, ${n} Geräte sind offline: ${names}`,
	unpolled: (n, names) => `${n} Geräte haben keinen funktionierenden Poller, ihr Status ist daher unbekannt: ${names}`,
	leftUnpolled: (n) => `${n} Gerät${e(n)} ${n === 1 ? "hat" : "haben"} keinen Poller mehr`,
	started: "Beginn",
	pending: "löst aus, wenn es anhält",
	stale: "kein aktueller Messwert",
	gone: "nicht mehr vorhanden",
	riskAccepted: "Risiko akzeptiert",
	grouped: "jetzt mit anderen zusammengefasst",
	matchesSearch: (device, search) => [`${device} passt zur Suche ${search}`, "Wonach diese gespeicherte Suche sucht, zeigt die Seite „Geräte“."],
	affects: (operations) => `betrifft ${operations || "eine kritische Komponente"}`,
	ticket: "Ticket",
	openRow: "Im Register öffnen",
	deadline: (a) => (a.row ? germanDeadline(a) : undefined),
	switchedOff: "abgeschaltet, nicht behoben",
	noneButOff: "Keine Alarme, aber einige Regeln sind abgeschaltet",
	rulesOff: (names) => `Für einige oder alle Geräte abgeschaltet: ${names}.`,
	threshold: (value, where) => `Schwellenwert ${value}, festgelegt für ${where}`,
	setFor: { "": "alle Geräte", customer: "diesen Kunden", site: "diesen Standort", device: "dieses Gerät" },
	units: { d: "Tg.", h: "Std.", min: "Min." },
	acknowledge: "Bestätigen",
	acknowledged: "Alarm bestätigt. Er wird nicht eskaliert.",
	acknowledgedBy: (name) => `Bestätigt von ${name}`,
	silence: "Stummschalten",
	silenceTitle: "Diesen Alarm stummschalten?",
	silenceWhat: "Der Alarm bleibt in der Liste, aber in dieser Zeit wird niemand benachrichtigt.",
	silenced: "Alarm stummgeschaltet",
	silencedBy: (name, until) => `Stummgeschaltet von ${name} bis ${until}`,
	duration: "Dauer",
	hours: {
		1: "1 Stunde",
		2: "2 Stunden",
		4: "4 Stunden",
		8: "8 Stunden",
		24: "1 Tag",
		168: "7 Tage",
	},
	plan: "Wartung planen",
	planWhat: "Während der Wartung lösen diese Geräte keine neuen Alarme aus, und niemand wird über sie benachrichtigt.",
	planned: "Wartungsfenster gespeichert",
	start: "Beginn",
	startNote: "Leer lassen, um sofort zu beginnen.",
	howToChange: "Admins ändern das mit",
};

export const receivers: Text["receivers"] = {
	none: "Noch wird niemand über Alarme benachrichtigt",
	noneHint: "Fügen Sie einen Empfänger hinzu, um Alarme per E-Mail, Chat oder Webhook zu erhalten.",
	add: "Benachrichtigungen einrichten",
	working: "funktioniert",
	failing: "gestört",
	unused: "noch nichts gesendet",
	delivered: "Zuletzt zugestellt",
	test: "Test senden",
	tested: (name) => `Testnachricht an ${name} zugestellt`,
};

export const search: Text["search"] = {
	selectorNote: "Namen, gespeicherte Suchen, tag:…, site:… oder customer:…, durch Kommas getrennt. Oder ein Ausdruck.",
};

export const reports: Text["reports"] = {
	create: "Bericht erstellen",
};
