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
		defaultRules: "Standardregeln",
		ownRules: (revision, author) => `Revision ${revision}, signiert von ${author}`,
	},
};
