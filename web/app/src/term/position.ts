/** Where a held terminal continues. Offsets count bytes from the terminal's start. */
export interface Attached {
	terminal: string;
	generation: number;
	/** How much input the device has. */
	input: number;
	/** The offset of the next byte of output. */
	output: number;
	/** Control sequences that restore the modes in force there, in base64. */
	modes: string;
}

/** The largest message, and how much input may be ahead of what the node has taken. */
const part = 32 * 1024;
const ahead = 512 * 1024;
/** So much of what the node has taken may not have reached the device. */
const inFlight = 256 * 1024;

/**
 * How far a terminal has come in both directions, across connections. Input is
 * kept until the device must have it:
 *
 *	start ── in flight ── taken ── with the node ── sent ── waiting ── end
 */
export class Position {
	/** 0 until the first attachment, which takes the terminal over. */
	generation = 0;
	/** The offset of the first byte of output that the page lacks. */
	output = 0;
	private buffer = new Uint8Array(0);
	private start = 0;
	private taken = 0;
	private sent = 0;
	private end = 0;
	/** Where this connection began, from which the node counts. */
	private base = 0;
	/** The device's offset of the first byte typed here, once it is known. */
	private origin: number | undefined;

	/** How many bytes have not left the page. */
	get waiting(): number {
		return this.end - this.sent;
	}

	type(bytes: Uint8Array): void {
		if (this.end - this.start + bytes.length > this.buffer.length) {
			const start = Math.max(this.start, this.taken - inFlight);
			const kept = this.buffer.subarray(start - this.start, this.end - this.start);
			this.buffer = new Uint8Array(2 * kept.length + bytes.length);
			this.buffer.set(kept);
			this.start = start;
		}
		this.buffer.set(bytes, this.end - this.start);
		this.end += bytes.length;
	}

	/** The next message to send, if one may go now. */
	next(): Uint8Array<ArrayBuffer> | undefined {
		const size = Math.min(this.waiting, part);
		if (size === 0 || this.sent - this.taken >= ahead) {
			return undefined;
		}
		const at = this.sent - this.start;
		this.sent += size;
		return this.buffer.slice(at, at + size);
	}

	/** The node has taken so many bytes over this connection. */
	took(total: number): void {
		this.taken = Math.min(this.base + total, this.sent);
	}

	/** Forgets all input that has not reached the device, including what was on its way. */
	discard(): void {
		this.buffer = new Uint8Array(0);
		this.start = this.taken = this.sent = this.end = 0;
		this.origin = undefined;
	}

	/** Continues where the device is, and tells what could not be made up for. */
	attach(at: Attached): { inputLost: boolean; outputLost: boolean } {
		this.origin ??= at.input;
		const has = at.input - this.origin;
		const inputLost = has < this.start || has > this.end;
		if (inputLost) {
			// The tail of a command must not run without its head.
			this.origin = at.input - this.end;
			this.start = this.end;
		}
		this.base = this.taken = this.sent = at.input - this.origin;
		const outputLost = this.generation !== 0 && at.output !== this.output;
		this.output = at.output;
		this.generation = at.generation;
		return { inputLost, outputLost };
	}
}
