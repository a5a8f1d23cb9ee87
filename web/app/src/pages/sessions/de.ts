import type { Words } from "./en";

export const de: Words = {
	sessions: {
		title: "Sitzungen",
		live: "Aktiv",
		everywhere: "Wer ist wo",
		nobodyOn: (n) => (n === 1 ? "Keine Sitzungen auf dem einen Gerät, das geantwortet hat" : `Keine Sitzungen auf den ${n} Geräten, die geantwortet haben`),
		unknownOn: (n, why) => `Unbekannt auf ${n === 1 ? "1 Gerät" : `${n} Geräten`}: ${why}`,
		play: "Abspielen",
		endedBy: (admin) => `von ${admin} beendet`,
		unknownWhy: { offline: "offline", silent: "keine Antwort", "no-access": "die Richtlinie gibt Ihnen keinen Zugriff", failed: "ein Fehler auf dem Gerät" },
		endAnothers: (who, device) => `Die Sitzung von ${who} auf ${device} endet mit den Programmen darin. Die Person erfährt, wer sie beendet hat, und das Protokoll hält es fest.`,
		join: "Beitreten",
		offeredTo: (name) => `${name} angeboten`,
		takeTitle: (who) => `Terminal von ${who} übernehmen?`,
		takeWhat: (who, device) => `${who} wird davon getrennt und erfährt, wer es hat. Die Programme auf ${device} laufen weiter, und das Protokoll hält den Wechsel fest.`,
		endReason: "Grund (optional)",
		history: "Verlauf",
		empty: "Keine aktiven Sitzungen",
		emptyHint: "Sitzungen von und zu diesem Gerät erscheinen hier, solange sie offen sind.",
		noHistory: "Noch keine Sitzungen aufgezeichnet",
		noHistoryHint: "Jede Sitzung erscheint hier, sobald die Controller sie aufgezeichnet haben.",
		refused: "abgelehnt",
	},
};
