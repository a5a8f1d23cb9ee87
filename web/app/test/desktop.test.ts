import { afterEach, describe, expect, it, vi } from "vitest";
import { contentOf, maxClip } from "../src/desk/clip";
import { Exchange } from "../src/desk/exchange";
import { type Input, type Key, Keyboard, type MacKeys, shortcutLetter } from "../src/desk/keyboard";
import { Retries } from "../src/desk/retries";
import { downloadsIn } from "../src/files/downloads";

function key(code: string, name: string, held: Partial<Key>): Key {
	return { code, key: name, shiftKey: false, ctrlKey: false, altKey: false, metaKey: false, isComposing: false, getModifierState: () => false, ...held };
}

function typedOnMac(switches: Partial<MacKeys>, ...keys: Key[]): unknown[] {
	const said: Input[] = [];
	const keyboard = new Keyboard(
		(input) => said.push(input),
		true,
		() => ({ commandIsControl: true, optionIsAlt: false, ...switches }),
	);
	for (const k of keys) {
		keyboard.keydown(k);
	}
	return said.map((input) => input.value);
}

describe("a Mac's keys", () => {
	const option = key("AltLeft", "Alt", { altKey: true });

	it("sends Cmd as Ctrl, unless that is switched off", () => {
		const paste = [key("MetaLeft", "Meta", { metaKey: true }), key("KeyV", "v", { metaKey: true })];
		expect(typedOnMac({}, ...paste)).toMatchObject([{ key: "Control" }, { key: "v", modifiers: 2 }, { key: "v", down: false }]);
		expect(typedOnMac({ commandIsControl: false }, ...paste)).toMatchObject([{ key: "Meta" }, { key: "v", modifiers: 8 }, { key: "v", down: false }]);
	});

	it("releases a key under Cmd at once, so that each press counts once", () => {
		const undo = key("KeyZ", "z", { metaKey: true });
		expect(typedOnMac({}, undo, undo)).toMatchObject([{ down: true }, { down: false }, { down: true }, { down: false }]);
	});

	it("releases before a click the modifiers whose release the system kept from the page", () => {
		const said: Input[] = [];
		const keyboard = new Keyboard((input) => said.push(input), true);
		keyboard.keydown(key("MetaLeft", "Meta", { metaKey: true }));
		keyboard.keydown(key("ShiftLeft", "Shift", { metaKey: true, shiftKey: true }));
		keyboard.beforePointer(key("", "", { shiftKey: true }));
		expect(said.slice(2)).toMatchObject([{ value: { key: "Meta", down: false } }]);
	});

	it("types a character that Option makes, without a tap of Alt", () => {
		expect(typedOnMac({}, option, key("KeyL", "@", { altKey: true }))).toEqual(["@"]);
		const both = { altKey: true, shiftKey: true };
		expect(typedOnMac({}, option, key("ShiftLeft", "Shift", both), key("Digit7", "\\", both))).toMatchObject([{ key: "Shift", modifiers: 1 }, "\\"]);
	});

	it("sends Option as Alt with a letter, if that is switched on", () => {
		expect(typedOnMac({ optionIsAlt: true }, option, key("KeyF", "ƒ", { altKey: true }))).toMatchObject([{ key: "Alt" }, { code: "KeyF", modifiers: 4 }]);
		expect(typedOnMac({ optionIsAlt: true }, option, key("KeyN", "Dead", { altKey: true, keyCode: 229 }))).toMatchObject([{ key: "Alt" }, { key: "n", modifiers: 4 }]);
	});

	it("sends Option as Alt with other keys", () => {
		expect(typedOnMac({}, option, key("F4", "F4", { altKey: true }))).toMatchObject([{ key: "Alt" }, { key: "F4", modifiers: 4 }]);
	});
});

it("knows a shortcut by its Latin letter, or else by its key", () => {
	expect(shortcutLetter({ code: "KeyV", key: "м" })).toBe("v");
	expect(shortcutLetter({ code: "KeyV", key: "K" })).toBe("k");
});

it("sends a refused copy again, and pastes nothing that is too large", () => {
	const say = vi.fn<(input: Input) => void>();
	const clips = new Exchange(say, () => undefined);
	expect([clips.pasted(contentOf("a")), clips.pasted(contentOf("a"))]).toEqual(["given", "given"]);
	expect(say).toHaveBeenCalledTimes(1);

	clips.noted("too-many-copies");
	clips.pasted(contentOf("a"));
	expect(clips.pasted(contentOf("a".repeat(maxClip + 1)))).toBe("too-large");
	expect(say).toHaveBeenCalledTimes(2);
});

describe("a desktop that was lost", () => {
	afterEach(() => void vi.useRealTimers());

	/** The seconds until the page gives up on a device that answers after 100 s, without its display. */
	function patience(restart: boolean): number {
		vi.useFakeTimers({ now: 0 });
		const retries = new Retries();
		if (restart) {
			retries.expectRestart();
		}
		while (retries.goOnAfter(Date.now() < 100_000 ? "offline" : "gone")) {
			vi.advanceTimersByTime(retries.nextWait());
		}
		return Date.now() / 1000;
	}

	it("is tried for a minute from the device's answer", () => {
		expect(patience(false)).toBeGreaterThanOrEqual(160);
		expect(patience(false)).toBeLessThan(190);
	});

	it("may have a new name only once the device has been down", () => {
		const retries = new Retries();
		retries.expectRestart();
		retries.goOnAfter("gone");
		expect(retries.hasRestarted).toBe(false);
		retries.goOnAfter("offline");
		expect(retries.hasRestarted).toBe(true);
	});

	it("is tried for ten minutes after a restart", () => {
		expect(Math.floor(patience(true) / 10)).toBe(60);
	});
});

it.each([
	["", "/home/zoe/Downloads"],
	['# XDG_DOWNLOAD_DIR="$HOME/x"\nXDG_DOWNLOAD_DIR="$HOME/Téléchargements"\r\n', "/home/zoe/Téléchargements"],
	['XDG_DOWNLOAD_DIR="/data/100% \\$"', "/data/100%25 $"],
	['XDG_DOWNLOAD_DIR="$HOME/"', "/home/zoe/Downloads"],
])("finds the download folder in %j", (userDirs, folder) => {
	expect(downloadsIn(userDirs, "/home/zoe")).toBe(folder);
});
