import { element, form, labelled } from "./dom";
import { showGuest } from "./guest";
import { Signalling } from "./signalling";
import { keptKey } from "./tab";
import { otherLanguage, t } from "./text";
import { wordsIn } from "./words";

function showAlone(...parts: Node[]): void {
	document.body.replaceChildren(element("header", {}, element("h1", {}, t.title)), element("main", {}, element("div", { className: "card" }, ...parts), otherLanguage()));
}

/** The page for somebody who was told the words on the phone, or whose link does not work. */
export function askForWords(problem: string, typed = ""): void {
	const field = element("input", { value: typed, autocapitalize: "none", autocomplete: "off", spellcheck: false });
	const note = element("p", { className: "warning", role: "alert" }, problem);
	const submit = (): void => {
		const words = wordsIn(field.value);
		if (words === undefined) {
			note.textContent = t.fourWords;
			return;
		}
		history.replaceState(null, "", `#${words}`);
		greet(words);
	};
	showAlone(note, form(submit, labelled(t.typeWords, field), element("button", { className: "primary" }, t.next)));
	field.focus();
}

/** Asks the node whose link this is. That does not spend the link, so a preview does no harm. */
export function greet(words: string): void {
	const key = keptKey(words) ?? crypto.randomUUID();
	const status = element("p", { role: "status" }, t.call.connecting);
	showAlone(status);
	const question = new Signalling(
		{ words, key },
		{
			state: (room) => {
				question.close();
				showGuest(words, key, room);
			},
			interrupted: () => status.replaceChildren(t.noNode),
			over: (why) => askForWords(t.endings[why], words.replaceAll("-", " ")),
		},
	);
}
