import type { Words } from "./en";

export const de: Words = {
	savings: {
		sub: "Wohin Geld und Zeit gehen, nach dem Register und den letzten 30 Tagen.",
		print: "Zum Drucken herunterladen",
		sheet: "Als CSV herunterladen",
		overview: "Was sich einsparen lässt",
		counted: "Einsparen lassen sich nur laufende Kosten. Ein Betrag zählt dort, wo er zuerst vorkommt. Was eine Umstellung selbst kostet, ist nicht enthalten.",
		nothing: "Laufende Kosten lassen sich nicht einsparen",
		notKnown: "Was sich einsparen lässt, ist unbekannt",
		oneOffApart: (amounts) => `Einmalige Kosten, die bezahlt sind und sich nicht einsparen lassen: ${amounts}`,
		paidOnce: (amounts) => `${amounts} einmalig bezahlt`,
		countedAbove: "oben gezählt",
		findings: (n) => (n === 0 ? "nichts gefunden" : n === 1 ? "1 Befund" : `${n} Befunde`),
		notJudged: (n) => `Zu wenige Daten für ${n}`,
		whyNotJudged: "Für eine Beurteilung fehlen Messwerte oder Felder des Registers, etwa Kategorie, Plätze, Programm, Person oder Tage außer Haus.",
		yearly: (amounts) => `${amounts} im Jahr`,
		atLeast: (amounts) => `mindestens ${amounts} im Jahr`,
		unpriced: "Ersparnis unbekannt",
		more: (n) => `${n} weitere stehen in der Datei zum Herunterladen.`,
		decide: "Entscheidung anlegen",
		decideOn: (name) => `Entscheidung anlegen zu ${name}`,
		decision: "Entscheidung:",
	},
};
