import type { Words } from "./en";

export const de: Words = {
	sessions: {
		title: "Sitzungen",
		live: "Aktiv",
		history: "Verlauf",
		empty: "Keine aktiven Sitzungen",
		emptyHint: "Sitzungen von und zu diesem Gerät erscheinen hier, solange sie offen sind.",
		noHistory: "Noch keine Sitzungen aufgezeichnet",
		noHistoryHint: "Jede Sitzung erscheint hier, sobald die Controller sie aufgezeichnet haben.",
		refused: "abgelehnt",
	},
};
