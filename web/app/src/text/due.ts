import { pageText } from "./page";
import { registerTexts } from "./register";

const en = {
	term: {
		title: "Term",
		ends: "Term ends",
		noticeBy: "Give notice by",
		yearly: "Cost a year",
		ended: (day: string) => `ended on ${day}`,
		noEnd: "has no end",
		noRenewal: "does not renew",
		renewalUnknown: "no renewal is recorded",
		cancelled: "cancelled",
		missed: (day: string) => `Notice for this term was due on ${day}`,
		toEnd: (day: string) => `to end on ${day}`,
		needs: (fields: string) => `Missing: ${fields}`,
		unknown: "unknown",
		once: "paid once",
	},
};

const de: typeof en = {
	term: {
		title: "Laufzeit",
		ends: "Laufzeit endet",
		noticeBy: "Kündigen bis",
		yearly: "Kosten pro Jahr",
		ended: (day) => `endete am ${day}`,
		noEnd: "unbefristet",
		noRenewal: "verlängert sich nicht",
		renewalUnknown: "keine Verlängerung erfasst",
		cancelled: "gekündigt",
		missed: (day) => `Die Frist für diese Laufzeit endete am ${day}`,
		toEnd: (day) => `zum ${day}`,
		needs: (fields) => `Es fehlt: ${fields}`,
		unknown: "unbekannt",
		once: "einmalig bezahlt",
	},
};

/** The words of a contract's term, which the page Due and a contract's page share. */
export const termTexts = { en: { ...registerTexts.en, ...en }, de: { ...registerTexts.de, ...de } };

export const useTermText = pageText(registerTexts, { en, de });
