import { FitAddon } from "@xterm/addon-fit";
import { SearchAddon } from "@xterm/addon-search";
import type { Terminal } from "@xterm/xterm";
import { endTerminal } from "../api/queries";
import { say } from "../ui/toast";
import { composes } from "./compose";
import { Link } from "./link";
import { showLocalEcho } from "./localEcho";
import { OptionKey } from "./option";
import type { State } from "./socket";
import { scrollBySwiping } from "./swipe";
import { dropTab, type Tab, terminals } from "./tabs";
import { themedTerminal } from "./theme";

const encoder = new TextEncoder();
const fullReset = "\x1bc";
const mainScreen = "\x1b[?1049l";
// A soft reset, which leaves mouse reports on, and their end.
const defaultModes = "\x1b[!p\x1b[?1000l\x1b[?1006l";

/** What the page shows of a running terminal beyond its text. */
export interface Notices {
	reopened: string;
	outputLost: string;
	inputLost: string;
	refusedClip: string;
	startsWatching(name: string): string;
	hasWatched(name: string): string;
	offeredBy(by: string, to: string): string;
}

/** One terminal and its connection. It lives on while other pages are shown. */
export class Shell {
	readonly term: Terminal;
	readonly link: Link;
	readonly find = new SearchAddon();
	private readonly fit = new FitAddon();
	private readonly host = document.createElement("div");
	private readonly option = new OptionKey();
	private readonly unfollow: () => void;
	/** A watched terminal has its owner's size. */
	private readonly watching: boolean;

	constructor(
		tab: Tab,
		private readonly notices: Notices,
		label: string,
	) {
		this.watching = tab.watch === true;
		this.host.className = this.watching ? "term-host watched" : "term-host";
		const { term, unfollow } = themedTerminal({ macOptionIsMeta: true });
		this.term = term;
		this.unfollow = unfollow;
		this.term.loadAddon(this.fit);
		this.term.loadAddon(this.find);
		// Titles are not followed and never reported; the clipboard is the person's.
		this.term.parser.registerOscHandler(52, () => {
			say(this.notices.refusedClip);
			return true;
		});
		this.term.parser.registerCsiHandler({ final: "t" }, () => true);
		this.link = new Link(tab, {
			size: () => ({ columns: this.term.cols, rows: this.term.rows }),
			write: (bytes, drawn) => this.term.write(bytes, drawn),
			clear: () => this.term.write(fullReset),
			interrupt: (why) => this.interrupt(why),
			inputLost: () => say(notices.inputLost),
			announced: (now, before) => this.announced(now, before),
		});
		this.term.onData((text) => this.link.type(encoder.encode(text)));
		this.term.onBinary((text) => this.link.type(Uint8Array.from(text, (c) => c.charCodeAt(0) & 255)));
		this.term.onResize(() => this.link.resize());
		this.term.attachCustomKeyEventHandler((e) => this.key(e));
		composes(this.host, (text) => this.term.input(text));
		if (!this.watching) {
			scrollBySwiping(this.host, this.term);
		}
		this.label = label;
	}

	private readonly label: string;

	/** What is composed is the browser's; Ctrl+Shift+C, and Ctrl+C over a selection, copy; the page keeps Ctrl+K and Ctrl+Shift+F. */
	private key(e: KeyboardEvent): boolean {
		if (e.key === "Alt") {
			e.preventDefault(); // Firefox opens its menu bar when it comes up
		}
		if (e.type === "keydown" && e.isComposing) {
			return false;
		}
		if (e.type === "keydown") {
			this.term.options.macOptionIsMeta = this.option.isMeta(e);
		}
		const ctrl = e.ctrlKey || e.metaKey;
		if (e.type !== "keydown" || !ctrl) {
			return true;
		}
		const k = e.key.toLowerCase();
		if (k === "c" && (e.shiftKey || this.term.hasSelection())) {
			e.preventDefault(); // browsers open their inspector at Ctrl+Shift+C
			this.copy();
			return false;
		}
		if (k === "v" && (e.shiftKey || e.metaKey)) {
			return false;
		}
		return !((k === "f" && e.shiftKey) || (k === "k" && (e.shiftKey || e.metaKey)));
	}

	copy(): void {
		if (this.term.hasSelection()) {
			void navigator.clipboard.writeText(this.term.getSelection());
		}
		this.term.clearSelection();
		this.term.focus();
	}

	/** Puts the terminal into the page, and connects it the first time. */
	attach(parent: HTMLElement): void {
		parent.append(this.host);
		if (this.term.element === undefined) {
			this.term.open(this.host);
			if (!this.watching) {
				showLocalEcho(this.term);
			}
			this.term.textarea?.setAttribute("aria-label", this.label);
			if (matchMedia("(pointer: coarse)").matches) {
				this.term.textarea?.setAttribute("inputmode", "none"); // a phone's keyboard types into TouchKeys
			}
			this.measure();
			this.link.open();
		} else {
			this.measure();
		}
	}

	detach(): void {
		this.host.remove();
	}

	measure(): void {
		if (!this.watching && this.host.isConnected && this.host.clientWidth > 0) {
			this.fit.fit();
		}
	}

	private announced(now: State, before: State | undefined): void {
		if (now.offeredTo !== "" && now.offeredTo !== before?.offeredTo) {
			say(this.notices.offeredBy(now.offeredBy, now.offeredTo));
		}
		if (this.watching) {
			// Output that is still queued was made for the earlier size.
			this.term.write("", () => this.term.resize(now.columns, now.rows));
			return;
		}
		for (const name of now.watched) {
			say(this.notices.hasWatched(name));
		}
		for (const name of now.watchers.filter((w) => before?.watchers.includes(w) !== true)) {
			say(this.notices.startsWatching(name));
		}
	}

	private interrupt(why: "reopened" | "outputLost"): void {
		// On the main screen the sequence would move the cursor.
		const leave = this.term.buffer.active.type === "alternate" ? mainScreen : "";
		this.term.write(`${leave}${defaultModes}\r\n\x1b[2m${this.notices[why]}\x1b[0m\r\n`);
		if (why === "outputLost") {
			say(this.notices[why]); // the line scrolls away at once
		}
	}

	dispose(): void {
		this.unfollow();
		this.link.close();
		this.term.dispose();
		this.host.remove();
	}
}

const shells = new Map<string, Shell>();

export function shellOf(tab: Tab, notices: Notices, label: string): Shell {
	let shell = shells.get(tab.key);
	if (shell === undefined) {
		shell = new Shell(tab, notices, label);
		shells.set(tab.key, shell);
	}
	return shell;
}

// A shell goes with its tab.
terminals.subscribe(() => {
	for (const [key, shell] of shells) {
		if (!terminals.get().some((tab) => tab.key === key)) {
			shells.delete(key);
			shell.dispose();
		}
	}
});

/** Ends a tab's terminal on its device, then closes the tab. */
export async function endShell(tab: Tab): Promise<void> {
	if (tab.terminal !== "" && !(await shells.get(tab.key)?.link.hangUp())) {
		await endTerminal(tab.device, tab.terminal);
	}
	dropTab(tab.key);
}
