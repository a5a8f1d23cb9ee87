// The page of quick support, for the guest and for the technician. It uses no library and shares no
// script with the console, so that it stays small and never holds a bearer.
import { askForWords, greet } from "./entrance";
import { showTechnician } from "./technician";
import { language, t } from "./text";
import { wordsIn } from "./words";
import "../styles/tokens.css";
import "./assist.css";

const dark = matchMedia("(prefers-color-scheme: dark)");

function followTheme(): void {
	document.documentElement.dataset.theme = dark.matches ? "dark" : "light";
}

dark.addEventListener("change", followTheme);
followTheme();
document.documentElement.lang = language;
document.title = t.title;
addEventListener("hashchange", () => location.reload());

const technicianKey = /^#technician=(\w+)$/.exec(location.hash)?.[1];
const words = wordsIn(location.hash);
if (technicianKey !== undefined) {
	showTechnician(technicianKey);
} else if (words !== undefined) {
	greet(words);
} else {
	askForWords(location.hash.length > 1 ? t.fourWords : "");
}
