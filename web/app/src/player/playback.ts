import type { ReadRecordingResponse, RecordedEvent } from "../gen/recordings_pb";
import { createStore } from "../lib/store";

/** The numbers of session.EventKind. */
export const eventKinds = { output: 1, size: 2, command: 3, screen: 4, snapshot: 5 };

/** What shows a recording: a terminal or a canvas. */
export interface Stage {
	/** Forgets what was shown, before a seek. */
	clear(): void;
	/** Resolves once the events are shown. */
	show(events: RecordedEvent[]): Promise<void>;
	dispose(): void;
}

export type From = { case: "millis"; value: bigint } | { case: "chunk"; value: number };

export interface Progress {
	/** Milliseconds from the recording's start. */
	position: number;
	playing: boolean;
	seeking: boolean;
	speed: number;
	skipsPauses: boolean;
	error: unknown;
}

/** Milliseconds between two steps. */
const tick = 25;
/** The most milliseconds that one step advances at normal speed. */
const longestStep = 250;
/** A longer pause is shortened to this many milliseconds when pauses are skipped. */
const longestPause = 1500;

/** Feeds a stage with a recording's events in time. It holds one page of them. */
export class Playback {
	readonly progress = createStore<Progress>({ position: 0, playing: false, seeking: false, speed: 1, skipsPauses: false, error: null });
	private waiting: RecordedEvent[] = [];
	/** The chunk of the next page; 0 after the last. */
	private next = 0;
	/** Nothing but a snapshot has come since the last seek. */
	private inSnapshot = false;
	/** The position of a seek that has not begun yet. */
	private wanted: number | undefined;
	private running = false;
	private disposed = false;

	constructor(
		private readonly length: number,
		private readonly read: (from: From) => Promise<Pick<ReadRecordingResponse, "events" | "next">>,
		private readonly stage: Stage,
	) {}

	seek(millis: number): void {
		this.wanted = Math.min(Math.max(Math.round(millis), 0), this.length);
		this.change({ position: this.wanted, seeking: true, error: null });
		void this.run();
	}

	play(): void {
		const { position, error } = this.progress.get();
		this.change({ playing: true });
		if (position >= this.length) {
			this.seek(0);
		} else if (error !== null) {
			this.seek(position);
		}
		void this.run();
	}

	pause(): void {
		this.change({ playing: false });
	}

	adjust(settings: Partial<Pick<Progress, "speed" | "skipsPauses">>): void {
		this.change(settings);
	}

	dispose(): void {
		this.disposed = true;
		this.stage.dispose();
	}

	private change(part: Partial<Progress>): void {
		this.progress.set({ ...this.progress.get(), ...part });
	}

	private get interrupted(): boolean {
		return this.disposed || this.wanted !== undefined;
	}

	/** Only one run works at a time, so that the stage gets events in order. */
	private async run(): Promise<void> {
		if (this.running) {
			return;
		}
		this.running = true;
		while (!this.disposed && (this.wanted !== undefined || this.progress.get().playing)) {
			try {
				await (this.wanted === undefined ? this.step() : this.jump(this.wanted));
			} catch (error) {
				this.change({ playing: false, seeking: this.wanted !== undefined, error });
			}
		}
		this.running = false;
	}

	private async jump(to: number): Promise<void> {
		this.wanted = undefined;
		await this.load({ case: "millis", value: BigInt(to) });
		if (this.interrupted) {
			return;
		}
		this.stage.clear();
		this.inSnapshot = true;
		await this.showUntil(to);
		this.change({ seeking: this.wanted !== undefined });
	}

	private async step(): Promise<void> {
		const began = performance.now();
		await this.showUntil(this.progress.get().position);
		await new Promise((done) => setTimeout(done, tick));
		const { position, playing, speed, skipsPauses } = this.progress.get();
		if (this.interrupted || !playing) {
			return;
		}
		let to = position + Math.min(performance.now() - began, longestStep) * speed;
		if (skipsPauses) {
			to = Math.max(to, Number(this.waiting[0]?.millis ?? this.length) - longestPause);
		}
		to = Math.min(to, this.length);
		await this.showUntil(to);
		if (!this.interrupted) {
			this.change({ position: to, playing: this.progress.get().playing && to < this.length });
		}
	}

	private async load(from: From): Promise<void> {
		const page = await this.read(from);
		this.waiting = page.events;
		this.next = page.next;
	}

	private async showUntil(millis: number): Promise<void> {
		while (!this.interrupted) {
			await this.stage.show(this.takeUntil(millis));
			if (this.waiting.length > 0 || this.next === 0) {
				return;
			}
			await this.load({ case: "chunk", value: this.next });
		}
	}

	/** The snapshot at which a seek begins is shown whole, whatever its time. Later snapshots repeat what is there. */
	private takeUntil(millis: number): RecordedEvent[] {
		const due: RecordedEvent[] = [];
		let taken = 0;
		for (const event of this.waiting) {
			const snapshot = event.kind === eventKinds.snapshot;
			this.inSnapshot &&= snapshot;
			if (!snapshot && Number(event.millis) > millis) {
				break;
			}
			if (!snapshot || this.inSnapshot) {
				due.push(event);
			}
			taken++;
		}
		this.waiting = this.waiting.slice(taken);
		return due;
	}
}

/** The pieces, one after the other. */
export function joined(pieces: Uint8Array[]): Uint8Array {
	const whole = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
	let at = 0;
	for (const piece of pieces) {
		whole.set(piece, at);
		at += piece.length;
	}
	return whole;
}
