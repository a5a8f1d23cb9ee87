import { useLanguage } from "../lib/settings";
import { plain } from "./said";
import { inGerman } from "./translator";

/** Puts into the page's language what nodes say only in English, without a code: posture, inventory, health checks. */
export function useSentences(): (english: string) => string {
	return useLanguage() === "de" ? inGerman : plain;
}
