import type { en } from "./en";

export const de: typeof en = {
	continuity: {
		sub: "Was im Notfall zu tun ist, zusammengestellt aus dem Register. Der Plan öffnet sich ohne Netzwerk.",
		print: "Drucken",
		save: "Als Datei speichern",
		site: "Standort",
		allSites: "Alle Standorte",
		gaps: "Lücken",
		missing: "Was fehlt",
		remedy: "Was zu tun ist",
		row: "Im Register öffnen",
		places: { backups: "Sicherungen öffnen", secrets: "Geheimnisse öffnen", technicians: "Techniker öffnen", jobs: "Jobs öffnen", runbooks: "Anleitungen öffnen", people: "Personen öffnen", components: "Komponenten öffnen" },
		made: (when) => `Stand: ${when}.`,
	},
};
