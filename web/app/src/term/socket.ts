import { currentBearer, ends } from "../api/bearer";
import { type Problem, type ToldError, toldOf } from "../api/fault";
import type { Attached } from "./position";

export interface Opened {
	session: string;
	osUser: string;
	recorded?: boolean;
	path?: { kind?: string; via?: string; rttMs?: number };
	/** Missing if the terminal cannot be resumed. */
	attached?: Attached;
}

/** Who is on a held terminal, by name. A watcher's first one has only the size. */
export interface State {
	owner: string;
	watchers: string[];
	/** Who has watched while the owner was disconnected. */
	watched: string[];
	offeredTo: string;
	offeredBy: string;
	columns: number;
	rows: number;
}

export interface Heard {
	/** Whether this answer to the challenge is the node's. Another program may have its port while it is down. */
	proves(proof: string): boolean;
	opened(o: Opened): void;
	output(bytes: Uint8Array): void;
	/** So much of this connection's input has been passed on. */
	taken(total: number): void;
	path(p: Opened["path"]): void;
	state(s: State): void;
	exit(code: number, signal: string): void;
	error(problem: Problem): void;
	/** The connection is gone, and neither exit nor error came before. */
	lost(): void;
}

export interface Open {
	device: string;
	user: string;
	columns: number;
	rows: number;
	term: string;
	hold?: boolean;
	resume?: Pick<Attached, "terminal" | "generation" | "output">;
	watch?: boolean;
	via?: string;
	reason?: string;
}

const normalClosure = 1000;

/**
 * The terminal's WebSocket, subprotocol warren.terminal.v1: text frames are
 * JSON words, binary frames the bytes of the terminal. The node stops sending
 * when it is a quarter MiB, or on a long path up to 2 MiB, ahead of what acked() told.
 */
export class TerminalSocket {
	private readonly ws: WebSocket;
	private over = false;
	private proven = false;
	private hungUp: ((done: boolean) => void) | undefined;
	private written = 0;
	private told = 0;

	constructor(open: Open, challenge: string, heard: Heard) {
		const scheme = location.protocol === "https:" ? "wss:" : "ws:";
		this.ws = new WebSocket(`${scheme}//${location.host}/console/terminal`, "warren.terminal.v1");
		this.ws.binaryType = "arraybuffer";
		this.ws.onopen = () => this.ws.send(JSON.stringify({ bearer: currentBearer(), challenge, open }));
		this.ws.onmessage = (e: MessageEvent<string | ArrayBuffer>) => {
			if (typeof e.data === "string") {
				this.word(e.data, heard);
			} else if (this.proven) {
				heard.output(new Uint8Array(e.data));
			}
		};
		// A new bearer keeps what is open beyond the end of the old one.
		const unfollow = ends.subscribe(() => this.say({ bearer: currentBearer() }));
		this.ws.onclose = (e) => {
			unfollow();
			this.hungUp?.(!this.over && e.code === normalClosure);
			if (!this.over) {
				this.over = true;
				heard.lost();
			}
		};
	}

	private word(text: string, heard: Heard): void {
		const w = wordOf(text);
		if (w.error !== undefined) {
			this.close();
			heard.error(toldOf(w.error));
		} else if (!this.proven) {
			this.proven = w.proof !== undefined && heard.proves(w.proof);
			if (!this.proven) {
				this.close();
				heard.lost();
			}
		} else if (w.opened !== undefined) {
			heard.opened(w.opened);
		} else if (w.taken !== undefined) {
			heard.taken(w.taken);
		} else if (w.path !== undefined) {
			heard.path(w.path);
		} else if (w.state !== undefined) {
			heard.state(w.state);
		} else if (w.exit !== undefined) {
			this.hungUp?.(true);
			this.close();
			heard.exit(w.exit.code ?? 0, w.exit.signal ?? "");
		}
	}

	input(bytes: Uint8Array<ArrayBuffer>): void {
		if (this.ws.readyState === WebSocket.OPEN) {
			this.ws.send(bytes);
		}
	}

	resize(window: { columns: number; rows: number }): void {
		this.say({ window });
	}

	/** Ends the terminal, and tells whether the node confirmed it. */
	hangUp(): Promise<boolean> {
		this.say({ hangUp: true });
		return new Promise((done) => (this.hungUp = done));
	}

	/** So many more bytes are on the screen. */
	wrote(bytes: number): void {
		this.written += bytes;
		if (this.written - this.told >= 16 * 1024) {
			this.told = this.written;
			this.say({ acked: this.written });
		}
	}

	private say(word: object): void {
		if (this.ws.readyState === WebSocket.OPEN) {
			this.ws.send(JSON.stringify(word));
		}
	}

	close(): void {
		this.over = true;
		this.ws.close();
	}
}

interface Word {
	proof?: string;
	opened?: Opened;
	taken?: number;
	path?: Opened["path"];
	state?: State;
	exit?: { code?: number; signal?: string };
	error?: ToldError;
}

function wordOf(text: string): Word {
	try {
		const w: unknown = JSON.parse(text);
		return typeof w === "object" && w !== null ? (w as Word) : {};
	} catch {
		return {};
	}
}
