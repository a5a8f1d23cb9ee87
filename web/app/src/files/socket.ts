import { currentBearer, ends, expire } from "../api/bearer";
import { problemOf, Told, type ToldError, toldOf } from "../api/fault";

export interface Entry {
	name: string;
	/** For a link, what its target is. */
	kind: "folder" | "file" | "other";
	link?: string;
	size: number;
	/** Unix seconds. */
	modified: number;
	mode: string;
}

export interface Opened {
	user: string;
	home: string;
}

/** A file's owner, group and permissions. */
export interface Access {
	uid: number;
	gid: number;
	mode: number;
	mayHaveAcl: boolean;
}

/** Each request with its arguments and its result; see web/console/files_request.go. */
interface Requests {
	list: [{ path: string }, Entry[]];
	mkdir: [{ path: string; replace?: boolean }, null];
	rename: [{ path: string; to: string }, null];
	remove: [{ paths: string[] }, null];
	create: [{ path: string; replace: boolean }, temporaryPath: string];
	write: [{ path: string; offset: number }, null];
	commit: [{ path: string; size: number }, null];
	abort: [{ path: string }, null];
	load: [{ path: string }, { content: string; version: string; access: Access }];
	save: [{ path: string; version: string }, null];
	recreate: [{ path: string; access: Access }, null];
	download: [{ paths: string[] }, { skipped: number; renamed: number }];
}

type Progress = { url: string; size: number } | { sent: number };

interface Options {
	content?: Uint8Array;
	signal?: AbortSignal;
	progress?: (p: Progress) => void;
}

interface Message {
	id?: number;
	opened?: Opened;
	result?: unknown;
	progress?: Progress;
	error?: ToldError;
}

export const codeOf = (e: unknown): string | undefined => problemOf(e).said?.code;

/** An error that the page finds itself. */

/** One files session: a WebSocket with the subprotocol warren.files.v1. */
export class FileSocket {
	/** Why it ended, once it has. */
	error: Told | undefined;
	private readonly ws = new WebSocket(`ws://${location.host}/console/files`, "warren.files.v1");
	private readonly waiting = new Map<number, (m: Message) => void>();
	private count = 0;

	constructor(open: { device: string; user: string }, opened: (o: Opened) => void, ended: (error: Told) => void) {
		let reason: ToldError = { kind: "unavailable", said: { code: "connection-lost" } };
		const unfollow = ends.subscribe(() => this.send({ op: "renew", bearer: currentBearer() }));
		this.ws.onopen = () => this.ws.send(JSON.stringify({ bearer: currentBearer(), open }));
		this.ws.onmessage = (e: MessageEvent<string>) => {
			const m = JSON.parse(e.data) as Message;
			if (m.id !== undefined) {
				this.waiting.get(m.id)?.(m);
			} else if (m.opened !== undefined) {
				opened(m.opened);
			} else if (m.error !== undefined) {
				reason = m.error;
			}
		};
		this.ws.onclose = () => {
			unfollow();
			this.error = new Told(toldOf(reason));
			if (reason.said?.code === "not-let-in") {
				expire();
			}
			ended(this.error);
			for (const answer of this.waiting.values()) {
				answer({ error: reason });
			}
		};
	}

	call<Op extends keyof Requests>(op: Op, args: Requests[Op][0], { content, signal, progress }: Options = {}): Promise<Requests[Op][1]> {
		return new Promise((resolve, reject) => {
			signal?.throwIfAborted();
			if (this.error !== undefined) {
				throw this.error;
			}
			const id = ++this.count;
			const cancel = (): void => {
				this.waiting.delete(id);
				this.send({ id, op: "cancel" });
				reject(signal?.reason);
			};
			signal?.addEventListener("abort", cancel);
			this.waiting.set(id, (m) => {
				if (m.progress !== undefined) {
					progress?.(m.progress);
					return;
				}
				this.waiting.delete(id);
				signal?.removeEventListener("abort", cancel);
				if (m.error === undefined) {
					resolve(m.result as Requests[Op][1]);
				} else {
					reject(new Told(toldOf(m.error)));
				}
			});
			this.send({ id, op, ...args }, content);
		});
	}

	private send(request: object, content: Uint8Array = new Uint8Array()): void {
		if (this.ws.readyState === WebSocket.OPEN) {
			const line = new TextEncoder().encode(`${JSON.stringify(request)}\n`);
			const message = new Uint8Array(line.length + content.length);
			message.set(line);
			message.set(content, line.length);
			this.ws.send(message);
		}
	}

	close(): void {
		this.ws.close();
	}
}
