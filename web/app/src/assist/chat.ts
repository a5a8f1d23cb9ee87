import { button, element, form } from "./dom";
import { Transfers } from "./files";
import { t } from "./text";

const maxMessage = 4000;
const maxEntries = 1000;

/** The messages and files of a visit. They exist only in the two tabs. */
export class Chat {
	readonly view: HTMLElement;
	private readonly log = element("div", { className: "log", role: "log", ariaLabel: t.chat, tabIndex: 0 });
	private readonly controls: HTMLFieldSetElement;
	private transfers: Transfers | undefined;

	constructor(send: (text: string) => void) {
		const field = element("input", { ariaLabel: t.message, placeholder: t.message, autocomplete: "off", required: true });
		field.oninput = () => field.setCustomValidity(field.value.length > maxMessage ? t.tooLong(maxMessage) : "");
		const submit = (): void => {
			send(field.value);
			this.addMessage(t.you, field.value);
			field.value = "";
		};
		const picker = element("input", { type: "file", hidden: true });
		picker.onchange = () => {
			const file = picker.files?.[0];
			if (file !== undefined) {
				this.transfers?.offer(file);
			}
			picker.value = "";
		};
		const pick = button(t.sendFile, () => picker.click());
		this.controls = element("fieldset", { className: "stack while-live", disabled: true }, form(submit, field, element("button", {}, t.send)), pick, picker);
		this.view = element("section", { className: "card chat" }, element("h2", {}, t.chat), this.log, this.controls);
	}

	enable(enabled: boolean): void {
		this.controls.disabled = !enabled;
	}

	/** Ends the transfers on the earlier channel. */
	useChannel(channel: RTCDataChannel | undefined): void {
		this.transfers?.abort();
		this.transfers = channel && new Transfers(channel, (title) => this.addEntry(title));
	}

	addMessage(author: string, text: string): void {
		if (text.length <= maxMessage) {
			this.addEntry(author).append(text);
		}
	}

	/** Returns the entry's body. */
	private addEntry(title: string): HTMLElement {
		const body = element("div", { dir: "auto" });
		this.log.append(element("div", {}, element("bdi", {}, title), body));
		if (this.log.childElementCount > maxEntries) {
			this.log.firstElementChild?.remove();
		}
		requestAnimationFrame(() => body.scrollIntoView({ block: "nearest" }));
		return body;
	}
}
