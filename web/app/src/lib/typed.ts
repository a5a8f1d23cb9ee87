import { latestAct } from "./act";
import { createStore } from "./store";

/** What somebody has typed into one field. */
export interface Entry {
	label: string;
	text: string;
	masked?: boolean;
}

type TextControl = HTMLInputElement | HTMLTextAreaElement;

/** A search or a choice is quickly made again. */
const withoutText = new Set(["search", "checkbox", "radio", "range", "file"]);

function holdsText(target: EventTarget): target is TextControl {
	return (target instanceof HTMLInputElement || target instanceof HTMLTextAreaElement) && !withoutText.has(target.type) && target.role !== "combobox";
}

/** How long a dialog may take to disappear after the action that closes it. */
const closingMs = 150;

const pause = (ms: number): Promise<void> => new Promise((done) => setTimeout(done, ms));

/**
 * Watches what is typed into a dialog, whichever fields that has, and also after a later step has
 * replaced them. A dialog's own buttons close it without telling the dialog itself. So its end counts as
 * wanted from a press of one until shortly after what that press has begun has succeeded.
 */
export class Typing {
	private readonly fields = new Map<TextControl, Entry & { before: string }>();
	private presses = 0;

	/** Takes an input event before React does, while the field's default is still its previous value. */
	noteInput(field: EventTarget): void {
		if (holdsText(field)) {
			const label = field.labels?.[0]?.textContent ?? field.ariaLabel ?? "";
			const before = this.fields.get(field)?.before ?? field.defaultValue;
			this.fields.set(field, { label, text: field.value, masked: field.type === "password", before });
		}
	}

	/** Takes a click on a button, or the submission of a form, before its handler does. */
	async notePress(): Promise<void> {
		const earlier = latestAct();
		this.presses++;
		await pause(0);
		if (latestAct() === earlier || (await latestAct())) {
			await pause(closingMs);
		}
		this.presses--;
	}

	get isClosing(): boolean {
		return this.presses > 0;
	}

	entries(): Entry[] {
		return [...this.fields.values()].filter((field) => field.text.trim() !== "" && field.text !== field.before);
	}
}

/** What was typed into dialogs that have vanished by themselves, as they do when their subject is removed. */
export const stranded = createStore<{ title: string; entries: Entry[] }[]>([]);
