import type { Words } from "./en";

export const de: Words = {
	alerts: {
		count: (firing, pending) => `${firing} ausgelöst, ${pending} unter Beobachtung`,
		nonePending: "Nichts ist unter Beobachtung",
		noneResolved: "In den letzten 24 Stunden wurde kein Alarm behoben",
		kinds: {
			acknowledgement: "Bestätigt",
			silence: "Stummgeschaltet",
			maintenance: "Wartung",
		},
		untilResolved: "bis zur Behebung",
		end: "Beenden",
		noSilences: "Nichts ist stummgeschaltet",
		noSilencesHint: "Bestätigungen, Stummschaltungen und Wartungsfenster stehen hier, bis sie enden.",
		lacksNeeded: (names) => `Ihrer Regeldatei fehlen neuere Standardregeln, die Ihre Geräte überwachen würden: ${names}.`,
		lacks: (names) => `Diese neueren Standardregeln stehen nicht in Ihrer Datei: ${names}.`,
		lacksHint: "Um auf eine zu verzichten, nennen Sie sie in einem Kommentar. Um eine zu übernehmen, kopieren Sie sie aus",
		defaultRules: "Standardregeln",
		ownRules: (revision, author) => `Revision ${revision}, signiert von ${author}`,
	},
};
