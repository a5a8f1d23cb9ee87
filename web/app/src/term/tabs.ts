import type { Problem } from "../api/fault";
import type { Path } from "../gen/local_pb";
import { go, href } from "../lib/router";
import { createStore } from "../lib/store";
import type { State } from "./socket";

/**
 * One terminal, as the pages show it. The terminal itself lives in shell.ts,
 * which is loaded with the first of them.
 *
 *	detached ──> connecting ──> open ──> ended
 *	(until shown)               │  ^
 *	                            v  │
 *	                            lost   (tried again by itself)
 */
export interface Tab {
	key: string;
	/** What the node is asked for: a device's id. */
	device: string;
	name: string;
	user: string;
	phase: "detached" | "connecting" | "open" | "lost" | "ended";
	osUser: string;
	session: string;
	/** The device records the session. */
	recorded?: boolean;
	/** The ID under which the device holds it; empty if it cannot be resumed. */
	terminal: string;
	/** The page only watches that terminal. */
	watch?: boolean;
	/** The neighbour through which the device is reached. */
	via?: string;
	/** For the audit log, such as a ticket's id. */
	reason?: string;
	/** Who is on it, as the device has last announced. Missing where it announces nothing. */
	state?: State;
	path: Pick<Path, "kind" | "via" | "rttMs"> | undefined;
	/** How it ended, or why it did not open. */
	exit: { code: number; signal: string } | undefined;
	problem: Problem | undefined;
	/** Input waits for the connection. */
	unsent: boolean;
}

/** What it takes to resume or watch a terminal. */
type Held = Pick<Tab, "device" | "name" | "osUser" | "terminal" | "watch" | "via">;

export const terminals = createStore<Tab[]>([]);
export const activeTerminal = createStore("");

let count = 0;

export function addTab(device: string, name: string, user: string, more?: Partial<Tab>): Tab {
	const tab: Tab = {
		key: `t${++count}`,
		device,
		name,
		user,
		phase: "connecting",
		osUser: "",
		session: "",
		path: undefined,
		exit: undefined,
		problem: undefined,
		terminal: "",
		unsent: false,
		...more,
	};
	terminals.set([...terminals.get(), tab]);
	activeTerminal.set(tab.key);
	return tab;
}

/** Opens a terminal on the page of terminals. */
export function openTerminal(device: string, name: string, more?: Pick<Tab, "via" | "reason">): void {
	addTab(device, name, "", more);
	go(href("terminal"));
}

const addHeld = ({ device, name, osUser, terminal, watch, via }: Held): Tab => addTab(device, name, osUser, { phase: "detached", osUser, terminal, watch, via });

/** Takes a held terminal over or watches it, on the page of terminals. */
export function resumeTerminal(held: Held): void {
	terminals.set(terminals.get().filter((t) => t.terminal !== held.terminal || t.device !== held.device));
	addHeld(held);
	go(href("terminal"));
}

const storageKey = "warren.terminals";

/**
 * Carries the tabs through a reload. They are stored only in between: a browser
 * tab that is opened from this one gets a copy of the storage, and would take the
 * terminals away. Input is never stored, since it may be a password.
 */
export function keepTabs(): void {
	try {
		const stored = JSON.parse(sessionStorage.getItem(storageKey) ?? "[]") as (Held & { active: boolean })[];
		const tabs = stored.map(addHeld);
		activeTerminal.set(tabs[stored.findIndex((t) => t.active)]?.key ?? "");
	} catch {
		// The terminals are still in the list of those to resume.
	}
	addEventListener("pageshow", () => sessionStorage.removeItem(storageKey));
	addEventListener("pagehide", () => {
		const stored = terminals
			.get()
			.filter((t) => t.terminal !== "" && t.phase !== "ended")
			.map(({ key, device, name, osUser, terminal, watch, via }) => ({ device, name, osUser, terminal, watch, via, active: key === activeTerminal.get() }));
		sessionStorage.setItem(storageKey, JSON.stringify(stored));
	});
	addEventListener("beforeunload", (e) => {
		if (terminals.get().some((t) => t.unsent)) {
			e.preventDefault();
		}
	});
}

export function changeTab(key: string, change: Partial<Tab>): void {
	terminals.set(terminals.get().map((t) => (t.key === key ? { ...t, ...change } : t)));
}

export function dropTab(key: string): void {
	const old = terminals.get();
	const at = old.findIndex((t) => t.key === key);
	const left = old.filter((t) => t.key !== key);
	terminals.set(left);
	if (activeTerminal.get() === key) {
		activeTerminal.set((left[at] ?? left[at - 1])?.key ?? "");
	}
}
