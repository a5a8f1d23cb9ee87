import { pageText } from "./page";
import { registerTexts } from "./register";

const en = {
	seats: {
		title: "Seats",
		used: (used: string, seats: string) => `${used} of ${seats} in use`,
		usedOnly: (used: string) => `${used} in use`,
		unused: (n: string) => `${n} unused`,
		over: (n: string) => `${n} too many`,
		lapsed: "The licence has ended or has not begun, so its seats are not counted.",
		unchecked: "The installed programs could not be checked.",
		noMatch: "How many are in use is unknown, since no installed program matches. Name the programs in the field Program, with commas between them; * stands for any text.",
		programs: "Programs",
		installed: "Installed on",
		andMore: (n: string) => `and ${n} more`,
		unknown: "Machines with unknown programs",
		mayTake: (n: string) => `${n}; each may take a seat`,
		shared: (n: number) => `${n} licences are for these programs, and the oldest is filled first.`,
	},
};

const de: typeof en = {
	seats: {
		title: "Plätze",
		used: (used, seats) => `${used} von ${seats} belegt`,
		usedOnly: (used) => `${used} belegt`,
		unused: (n) => `${n} ungenutzt`,
		over: (n) => `${n} zu viel`,
		lapsed: "Die Lizenz ist abgelaufen oder hat noch nicht begonnen; ihre Plätze werden nicht gezählt.",
		unchecked: "Die installierten Programme ließen sich nicht prüfen.",
		noMatch: "Wie viele belegt sind, ist unbekannt, weil kein installiertes Programm passt. Nennen Sie die Programme im Feld Programm, durch Kommas getrennt; * steht für beliebigen Text.",
		programs: "Programme",
		installed: "Installiert auf",
		andMore: (n) => `und ${n} weitere`,
		unknown: "Geräte mit unbekannten Programmen",
		mayTake: (n) => `${n}; jedes kann einen Platz belegen`,
		shared: (n) => `${n} Lizenzen gelten für diese Programme; die älteste wird zuerst belegt.`,
	},
};

export const useText = pageText(registerTexts, { en, de });
