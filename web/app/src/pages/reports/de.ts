import type { Words } from "./en";

export const de: Words = {
	reports: {
		sub: "Zum Drucken, für die Tabellenkalkulation oder per E-Mail. Berichte sind auf Englisch.",
		report: "Bericht",
		names: {
			health: "Zustand",
			availability: "Verfügbarkeit",
			inventory: "Inventar",
			changes: "Änderungen",
		},
		contents: {
			health: "Was auf jedem Gerät jetzt zu tun ist.",
			availability: "Wie lange jedes Gerät im Zeitraum online war.",
			inventory: "Hardware und Betriebssystem jedes Geräts.",
			changes: "Was im Zeitraum installiert, entfernt oder geändert wurde.",
		},
		days: {
			1: "Letzte 24 Stunden",
			7: "Letzte 7 Tage",
			30: "Letzte 30 Tage",
		},
		format: "Format",
		formats: {
			html: "HTML, zum Lesen und Drucken",
			csv: "CSV, für die Tabellenkalkulation",
		},
		download: "Herunterladen",
		schedule: "Regelmäßig senden",
		schedules: "Geplante Berichte",
		noSchedules: "Keine geplanten Berichte",
		noSchedulesHint: "Jeder Bericht lässt sich täglich, wöchentlich oder monatlich per E-Mail senden.",
		noMail: "Es gibt noch keinen E-Mail-Empfänger",
		replaces: "Das ersetzt den geplanten Bericht mit diesem Namen.",
		to: "Empfänger",
		interval: "Wiederholung",
		intervals: {
			day: "Täglich",
			week: "Jeden Montag",
			month: "Am Monatsersten",
		},
		at: "Uhrzeit",
		next: "wieder",
		deleteWhat: "Dieser Bericht wird dann nicht mehr gesendet.",
	},
};
