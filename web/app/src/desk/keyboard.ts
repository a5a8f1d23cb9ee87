import type { MessageInitShape } from "@bufbuild/protobuf";
import type { ScreenInputSchema } from "../gen/screen_pb";

export type Input = NonNullable<MessageInitShape<typeof ScreenInputSchema>["input"]>;
export type Say = (input: Input) => void;

/** What a KeyboardEvent has that counts here. */
export interface Key {
	code: string;
	key: string;
	shiftKey: boolean;
	ctrlKey: boolean;
	altKey: boolean;
	metaKey: boolean;
	isComposing: boolean;
	keyCode?: number;
	/** The key pastes what was just given to the device. */
	pastes?: boolean;
	getModifierState(name: string): boolean;
}

/** What a Mac's modifiers mean on the device. */
export interface MacKeys {
	commandIsControl: boolean;
	optionIsAlt: boolean;
}

const shift = 1;
const ctrl = 2;
const alt = 4;
const meta = 8;
const altGr = 16;
const capsLock = 32;
const numLock = 64;

export function modifiersOf(e: Key): number {
	return (
		(e.shiftKey ? shift : 0) |
		(e.ctrlKey ? ctrl : 0) |
		(e.altKey ? alt : 0) |
		(e.metaKey ? meta : 0) |
		(e.getModifierState("AltGraph") ? altGr : 0) |
		(e.getModifierState("CapsLock") ? capsLock : 0) |
		(e.getModifierState("NumLock") ? numLock : 0)
	);
}

/** Whether each modifier is held, by its key's name. */
const heldIn = (e: Key | MouseEvent): Record<string, boolean> => ({ Shift: e.shiftKey, Control: e.ctrlKey, Alt: e.altKey, Meta: e.metaKey });

/** The letter by which a shortcut is known. On a keyboard of another script, it is that of the physical key. */
export const shortcutLetter = (e: Pick<Key, "code" | "key">): string => (/^[ -~]+$/.test(e.key) ? e.key : e.code.replace(/^Key/, "")).toLowerCase();

/** The keys that bring the focus back to the page, so that the keyboard is no trap. */
export function isWayOut(e: Key): boolean {
	return e.ctrlKey && e.altKey && e.shiftKey && e.code === "KeyM";
}

/** The longest text of one message, in UTF-16 units, and the longest in all. */
const textPart = 1000;
export const longestText = 64 * 1024;

/** Text in parts that a message holds, never through a character. */
export function textParts(text: string): string[] {
	const out: string[] = [];
	let part = "";
	for (const c of text) {
		if (part.length + c.length > textPart) {
			out.push(part);
			part = "";
		}
		part += c;
	}
	return part === "" ? out : [...out, part];
}

/**
 * What a keyboard does becomes keys for the device, or text where the browser
 * has put a character together: dead keys, input methods, phones.
 *
 *	keydown ── composing, dead, unknown ──> left to the browser ──> input ──> text
 *	   └────── all others ──> key down, and up with its keyup, or with release
 */
export class Keyboard {
	/** By code: what was said to be down. */
	private readonly down = new Map<string, string>();
	/** A Mac's Option key that is down. The device learns of it only if it does not make a character. */
	private option: Key | undefined;

	constructor(
		private readonly say: Say,
		private readonly mac: boolean,
		private readonly macKeys: () => MacKeys = () => ({ commandIsControl: false, optionIsAlt: false }),
	) {}

	/** Tells whether the key went to the device, so that the browser does nothing. */
	keydown(e: Key): boolean {
		if (this.mac && this.macKeys().optionIsAlt && e.altKey && e.key === "Dead" && e.code.startsWith("Key")) {
			this.pressOption();
			this.press(e, e.code.slice("Key".length).toLowerCase());
			return true;
		}
		if (e.isComposing || e.key === "Dead" || e.key === "Process" || e.key === "Unidentified" || e.keyCode === 229) {
			return false;
		}
		if (e.key === "AltGraph" && this.down.has("ControlLeft")) {
			// Windows tells of AltGr as of Ctrl and Alt.
			this.up("ControlLeft", 0);
		}

		const isOptionAlone = this.mac && e.altKey && !e.ctrlKey && !e.metaKey;
		if (isOptionAlone && e.key === "Alt") {
			this.option = e;
		} else if (isOptionAlone && !this.macKeys().optionIsAlt && /^.$/u.test(e.key)) {
			this.type(e.key);
		} else {
			if (e.key !== "Shift") {
				this.pressOption();
			}
			this.press(e);
		}
		return true;
	}

	/** Gives a click its modifiers. A system shortcut can keep their release from the page. */
	beforePointer(e: Key | MouseEvent): void {
		for (const [code, key] of this.down) {
			if (heldIn(e)[key] === false) {
				this.up(code, 0);
			}
		}
		if (e.altKey) {
			this.pressOption();
		}
	}

	/** Tells the device of a held Option key, as Alt. */
	private pressOption(): void {
		const { option } = this;
		this.option = undefined;
		if (option !== undefined) {
			this.press(option);
		}
	}

	private press(e: Key, key = e.key): void {
		this.down.set(e.code, key);
		this.send({ code: e.code, key, down: true, modifiers: modifiersOf(e), ...(e.pastes && { pastes: true }) });
		if (this.mac && e.metaKey && !(key in heldIn(e))) {
			// A Mac will not report this key's release, and the device would repeat it.
			this.up(e.code, modifiersOf(e));
		}
	}

	/** Sends a key, with a Mac's modifiers as the device is to see them. */
	private send(value: { code: string; key: string; down: boolean; modifiers: number; pastes?: boolean }): void {
		if (this.option !== undefined) {
			value.modifiers &= ~(alt | altGr);
		}
		if (this.mac && this.macKeys().optionIsAlt) {
			value.modifiers &= ~altGr; // Firefox reports Option as both
		}
		if (this.mac && this.macKeys().commandIsControl) {
			if (value.key === "Meta") {
				value.key = "Control";
				value.code = "ControlRight";
			}
			if ((value.modifiers & meta) !== 0) {
				value.modifiers = (value.modifiers & ~meta) | ctrl;
			}
		}
		this.say({ case: "key", value });
	}

	keyup(e: Key): void {
		if (e.key === "Alt") {
			this.option = undefined;
		}
		if (e.code === "CapsLock" && this.mac) {
			// A Mac tells of each press by one event.
			this.down.set(e.code, e.key);
		}
		this.up(e.code, modifiersOf(e));
		if (this.mac && e.key === "Meta") {
			// A Mac does not tell of keys that are let go while Meta is held.
			for (const code of [...this.down.keys()]) {
				if (!/^(Shift|Control|Alt|Meta)/.test(code)) {
					this.up(code, modifiersOf(e));
				}
			}
		}
	}

	private up(code: string, modifiers: number): void {
		const key = this.down.get(code);
		if (key !== undefined) {
			this.down.delete(code);
			this.send({ code, key, down: false, modifiers });
		}
	}

	holds(): boolean {
		return this.down.size > 0;
	}

	/** A key that is pressed and let go. */
	tap(code: string, key: string): void {
		this.say({ case: "key", value: { code, key, down: true, modifiers: 0 } });
		this.say({ case: "key", value: { code, key, down: false, modifiers: 0 } });
	}

	/** What the browser has put together: an InputEvent's type and its text. */
	input(type: string, text: string | null): void {
		switch (type) {
			case "insertText":
			case "insertCompositionText":
			case "insertReplacementText":
			case "insertFromComposition":
				if (text !== null && text !== "") {
					this.type(text);
				}
				break;
			case "insertLineBreak":
			case "insertParagraph":
				this.tap("Enter", "Enter");
				break;
			case "deleteContentBackward":
				this.tap("Backspace", "Backspace");
				break;
			case "deleteContentForward":
				this.tap("Delete", "Delete");
				break;
		}
	}

	type(text: string): void {
		for (const part of textParts(text.slice(0, longestText))) {
			this.say({ case: "text", value: part });
		}
	}

	/** The page has lost the keyboard: nothing may stay down. */
	release(tell: boolean): void {
		this.down.clear();
		this.option = undefined;
		if (tell) {
			this.say({ case: "release", value: {} });
		}
	}
}
