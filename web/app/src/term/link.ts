import { access } from "../api/bearer";
import type { Problem } from "../api/fault";
import { cache } from "../api/queries";
import { line } from "../api/watch";
import { afterUnlock } from "../lib/unlock";
import { Position } from "./position";
import { type Opened, type State, TerminalSocket } from "./socket";
import { changeTab, type Tab } from "./tabs";

/** What a link needs of the terminal emulator. */
export interface Screen {
	size(): { columns: number; rows: number };
	write(bytes: Uint8Array, drawn?: () => void): void;
	/** Empties it, before output is replayed. */
	clear(): void;
	/** What follows does not continue what came before. */
	interrupt(why: "reopened" | "outputLost"): void;
	inputLost(): void;
	/** The device has announced who is on the terminal. */
	announced(now: State, before: State | undefined): void;
}

const firstWait = 500;
const longestWait = 10_000;
/** After these there is nothing to resume. */
const final = ["terminal-gone", "ended-here", "ended-there", "ended-by-admin"];
const signedOut = ["console-over", "not-let-in"];

/** Keeps a tab connected to its terminal, over one socket after another. */
export class Link {
	private socket: TerminalSocket | undefined;
	private position = new Position();
	private retry: ReturnType<typeof setTimeout> | undefined;
	private attempts = 0;
	private everOpen = false;
	private readonly challenge = crypto.randomUUID();
	private proof: string | undefined;
	private readonly unfollow = line.subscribe(() => line.get() === "live" && this.hurry());

	constructor(
		private tab: Tab,
		private readonly screen: Screen,
	) {
		addEventListener("online", this.hurry);
		addEventListener("visibilitychange", this.hurry);
	}

	/** Takes the tab's terminal over, or opens a new one if it has none. */
	open(): void {
		this.position = new Position();
		this.change({ phase: "connecting", problem: undefined, exit: undefined });
		this.connect();
	}

	/** Cuts the wait for the next attempt short. */
	readonly hurry = (): void => {
		if (this.retry !== undefined && access.get().kind === "in") {
			this.connect();
		}
	};

	type(bytes: Uint8Array): void {
		const { phase, terminal, unsent, watch } = this.tab;
		// What was meant for one shell is never sent to another.
		if (watch === true || phase === "ended" || (phase === "lost" && terminal === "")) {
			return;
		}
		this.position.type(bytes);
		this.feed();
		if (phase === "lost" && !unsent) {
			this.change({ unsent: true });
		}
	}

	discardUnsent(): void {
		this.position.discard();
		this.change({ unsent: false });
	}

	resize(): void {
		this.socket?.resize(this.screen.size());
	}

	/** Ends the terminal over the open connection, and tells whether that worked. */
	async hangUp(): Promise<boolean> {
		return this.tab.phase === "open" && this.socket !== undefined && this.socket.hangUp();
	}

	/** A held terminal goes on without the page. */
	close(): void {
		clearTimeout(this.retry);
		this.unfollow();
		removeEventListener("online", this.hurry);
		removeEventListener("visibilitychange", this.hurry);
		this.socket?.close();
	}

	private connect(): void {
		clearTimeout(this.retry);
		this.retry = undefined;
		this.socket?.close();
		const { device, user, osUser, terminal, watch, via, reason } = this.tab;
		const { generation, output } = this.position;
		const which = terminal === "" ? { user, reason, hold: true } : { user: osUser, resume: { terminal, generation, output }, watch };
		const socket = new TerminalSocket({ device, via, term: "xterm-256color", ...this.screen.size(), ...which }, this.challenge, {
			proves: (proof) => (this.proof ??= proof) === proof,
			opened: (o) => this.opened(o),
			output: (bytes) => {
				this.position.output += bytes.length;
				this.screen.write(bytes, () => socket.wrote(bytes.length));
			},
			taken: (total) => {
				this.position.took(total);
				this.feed();
			},
			path: (p) => this.change({ path: pathOf(p) }),
			state: (state) => {
				this.screen.announced(state, this.tab.state);
				if (state.owner !== "") {
					this.change({ state });
				}
			},
			exit: (code, signal) => this.change({ phase: "ended", terminal: "", exit: { code, signal } }),
			error: (problem) => {
				this.failed(problem);
				afterUnlock(problem, () => this.open());
			},
			lost: () => this.again(undefined),
		});
		this.socket = socket;
	}

	private opened({ attached, session, osUser, path, recorded }: Opened): void {
		if (this.tab.terminal === "" && this.everOpen) {
			this.screen.interrupt("reopened");
		} else if (this.position.generation === 0) {
			this.screen.clear();
		}
		if (attached !== undefined) {
			const { inputLost, outputLost } = this.position.attach(attached);
			if (outputLost) {
				this.screen.interrupt("outputLost");
			}
			if (inputLost) {
				this.screen.inputLost();
			}
			this.screen.write(Uint8Array.from(atob(attached.modes), (c) => c.charCodeAt(0)));
		}
		this.everOpen = true;
		this.attempts = 0;
		this.change({ phase: "open", terminal: attached?.terminal ?? "", session, osUser, recorded, path: pathOf(path), problem: undefined, unsent: false });
		this.resize();
		this.feed();
	}

	private feed(): void {
		while (this.tab.phase === "open") {
			const next = this.position.next();
			if (next === undefined) {
				return;
			}
			this.socket?.input(next);
		}
	}

	private failed(problem: Problem): void {
		const code = problem.said?.code ?? "";
		const held = this.tab.terminal !== "";
		if (problem.kind === "denied") {
			// Where it is the bearer that has ended, this shows it.
			void cache.invalidateQueries({ queryKey: ["whoami"] });
		}
		if (final.includes(code)) {
			this.change({ phase: "ended", problem, unsent: false, terminal: "" });
		} else if (problem.kind === "unavailable" ? held || this.everOpen : held && signedOut.includes(code)) {
			this.again(problem);
		} else {
			this.change({ phase: "ended", problem, unsent: false });
		}
	}

	private again(problem: Problem | undefined): void {
		if (this.tab.terminal === "") {
			this.position = new Position();
		}
		this.change({ phase: "lost", problem, path: undefined, unsent: this.position.waiting > 0 });
		const wait = Math.min(firstWait * 1.6 ** this.attempts++, longestWait);
		// Without a way in there is nothing to try.
		this.retry = setTimeout(() => (access.get().kind === "in" ? this.connect() : this.again(problem)), wait);
	}

	private change(change: Partial<Tab>): void {
		this.tab = { ...this.tab, ...change };
		changeTab(this.tab.key, change);
	}
}

function pathOf(p: Opened["path"]): Tab["path"] {
	return p === undefined ? undefined : { kind: p.kind ?? "", via: p.via ?? "", rttMs: p.rttMs ?? 0 };
}
