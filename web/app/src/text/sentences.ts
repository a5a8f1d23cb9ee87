import { useLanguage } from "../lib/settings";
import { plain } from "./said";
import { inGerman, translator } from "./translator";

/** Advice that names a command where the console has a page or a button. */
const withoutCommands = translator({
	"install the package clamav with warren software install": "install the package clamav",
	"install them with warren patches apply --security": "install them on the page Patches",
	"release the held packages, then run warren patches apply --security": "release the held packages on the machine, then install the updates on the page Patches",
	"restart it with warren reboot": "restart it",
	"Windows Update has not searched yet; warren patches apply does": "Windows Update has not searched yet; installing updates makes it search",
});

const inEnglish = (sentence: string): string => withoutCommands(plain(sentence));

/** Puts into the page's language what nodes say only in English, without a code: posture, inventory, health checks. */
export function useSentences(): (english: string) => string {
	return useLanguage() === "de" ? inGerman : inEnglish;
}
