import { createStore } from "../lib/store";
import { type Limit, limit } from "./limit";
import { baseName } from "./path";
import type { Connection, Remote } from "./remote";

export interface Answer {
	replace: boolean;
	/** It goes for the rest of the upload. */
	all: boolean;
}

/** Whether to replace what is at a path. */
export interface Question {
	path: string;
	/** What it points to, if it is a link. */
	link: string | undefined;
	several: boolean;
}

/** A file or a folder that an upload has left out. Without an error, the person chose so. */
export interface LeftOut {
	path: string;
	error?: unknown;
}

interface Job {
	direction: "upload" | "download";
	remote: Remote;
	folder: string;
	names: string[];
	/** See Source. */
	filesOnly?: boolean;
	queue: Limit;
	work(transfer: Transfer, connection: Connection, signal: AbortSignal): Promise<void>;
}

/** The rate is measured over this many milliseconds. */
const rateWindow = 5000;

/** Transfers go on while other pages are shown. */
export const transfers = createStore<Transfer[]>([]);

const notify = (): void => transfers.set([...transfers.get()]);

let count = 0;

export class Transfer {
	readonly id = ++count;
	phase: "waiting" | "running" | "done" | "incomplete" | "failed" | "cancelled" = "waiting";
	error: unknown;
	/** Bytes. */
	size = 0;
	sent = 0;
	/** Bytes a second. */
	rate = 0;
	/** Entries that an archive lacks, and that have another name in it. */
	deviations = { skipped: 0, renamed: 0 };
	readonly leftOut: LeftOut[] = [];
	/** The files of an upload of several that have not arrived, and were not skipped by choice. */
	missing = 0;
	question: (Question & { answer: (a: Answer) => void }) | undefined;
	private readonly stop = new AbortController();
	private samples: { at: number; sent: number }[] = [];

	private constructor(readonly job: Job) {}

	static start(job: Job): void {
		const transfer = new Transfer(job);
		transfers.set([transfer, ...transfers.get()]);
		void transfer.run();
	}

	get active(): boolean {
		return this.phase === "waiting" || this.phase === "running";
	}

	private async run(): Promise<void> {
		const { remote, queue, work } = this.job;
		const { signal } = this.stop;
		const release = remote.hold();
		const timer = setInterval(() => this.measure(), 500);
		const warn = (e: Event): void => e.preventDefault();
		addEventListener("beforeunload", warn, { signal });
		try {
			// Before the queue: what waits must not reopen a session that somebody ended.
			const connection = await remote.connect();
			await queue(async () => {
				signal.throwIfAborted();
				this.phase = "running";
				await work(this, connection, signal);
			});
			this.phase = this.leftOut.some(({ error }) => error !== undefined) ? "incomplete" : "done";
		} catch (e) {
			this.phase = signal.aborted ? "cancelled" : "failed";
			this.error = e;
		}
		removeEventListener("beforeunload", warn);
		clearInterval(timer);
		release();
		notify();
	}

	private measure(): void {
		const now = { at: performance.now(), sent: this.sent };
		const first = this.samples[0];
		this.rate = first === undefined ? 0 : ((now.sent - first.sent) * 1000) / (now.at - first.at);
		this.samples = [...this.samples.filter((s) => now.sent > 0 && now.at - s.at < rateWindow), now];
		notify();
	}

	/** Asks whether to replace a file. */
	async ask(question: Question): Promise<Answer> {
		this.stop.signal.throwIfAborted();
		const given = await new Promise<Answer>((answer) => {
			this.question = { ...question, answer };
			notify();
		});
		this.question = undefined;
		notify();
		this.stop.signal.throwIfAborted();
		return given;
	}

	cancel(): void {
		this.stop.abort();
		this.phase = "cancelled";
		this.question?.answer({ replace: false, all: true });
		notify();
	}

	dismiss(): void {
		transfers.set(transfers.get().filter((t) => t !== this));
	}

	retry(): void {
		this.dismiss();
		Transfer.start(this.job);
	}
}

/** Each takes one of the browser's six connections to the node. */
const downloading = limit(2);

/** The browser fetches and saves the bytes by itself; the page only hears how far it is. */
export function download(remote: Remote, folder: string, paths: string[]): void {
	const work: Job["work"] = async (transfer, { socket }, signal) => {
		transfer.deviations = await socket.call(
			"download",
			{ paths },
			{
				signal,
				progress(p) {
					if ("sent" in p) {
						transfer.sent = p.sent;
					} else {
						transfer.size = p.size;
						Object.assign(document.createElement("a"), { href: p.url, download: "" }).click();
					}
				},
			},
		);
	};
	Transfer.start({ direction: "download", remote, folder, names: paths.map(baseName), queue: downloading, work });
}
