import { de } from "./de";
import { element } from "./dom";
import { en } from "./en";

export const language = (new URLSearchParams(location.search).get("lang") ?? navigator.language).startsWith("de") ? "de" : "en";
export const t = { en, de }[language];

/** A link to this page in the other language. */
export function otherLanguage(): HTMLElement {
	const lang = language === "de" ? "en" : "de";
	return element("a", { lang, href: `?lang=${lang}${location.hash}` }, { en: "English", de: "Deutsch" }[lang]);
}
