import { button, element } from "./dom";
import { language, t } from "./text";
import { fieldsOf, plainLine } from "./words";

const maxSize = 100_000_000;
const maxName = 255;
/** Every browser takes a message of this size. */
const chunkSize = 16 * 1024;
const blockSize = 64 * chunkSize;

/**
 *	sender:    offer ──────────> bytes… ──────────>      or "withdrawn" at any time
 *	receiver:        "accepted"          "received"      or "declined" at any time
 */
type Message = { step: "offer"; name: string; size: number } | { step: "accepted" | "declined" | "withdrawn" | "received" };

interface Outgoing {
	file: File;
	entry: HTMLElement;
	accepted: boolean;
}

interface Incoming {
	name: string;
	entry: HTMLElement;
	progress: HTMLProgressElement;
	/** There is no place for bytes until the person has agreed. */
	content?: Uint8Array<ArrayBuffer>;
	received: number;
}

/** Files on one data channel, one at a time in each direction. */
export class Transfers {
	private outgoing: Outgoing | undefined;
	private incoming: Incoming | undefined;

	constructor(
		private readonly channel: RTCDataChannel,
		private readonly addEntry: (title: string) => HTMLElement,
	) {
		channel.binaryType = "arraybuffer";
		channel.bufferedAmountLowThreshold = blockSize;
		channel.onmessage = ({ data }) => (data instanceof ArrayBuffer ? this.onBytes(new Uint8Array(data)) : this.onMessage(fieldsOf(data)));
		channel.onclose = () => this.abort();
	}

	offer(file: File): void {
		const entry = this.addEntry(titleOf(file.name, file.size));
		if (file.size > maxSize) {
			entry.append(t.file.tooLarge);
		} else if (this.outgoing !== undefined) {
			entry.append(t.file.oneAtATime);
		} else {
			this.outgoing = { file, entry, accepted: false };
			entry.append(t.file.waiting, button(t.file.cancel, () => this.withdraw(t.file.cancelled)));
			this.send({ step: "offer", name: file.name, size: file.size });
		}
	}

	abort(): void {
		this.endOutgoing(t.file.interrupted);
		this.endIncoming(t.file.interrupted);
	}

	private send(message: Message): void {
		if (this.channel.readyState === "open") {
			this.channel.send(JSON.stringify(message));
		}
	}

	private onMessage({ step, name, size }: Record<string, unknown>): void {
		if (step === "offer" && typeof name === "string" && typeof size === "number") {
			this.askToAccept(plainLine(name), size);
		} else if (step === "accepted" && this.outgoing?.accepted === false) {
			this.upload(this.outgoing).catch(() => this.withdraw(t.file.unreadable));
		} else if (step === "declined" || step === "received") {
			this.endOutgoing(t.file[step]);
		} else if (step === "withdrawn") {
			this.endIncoming(t.file.cancelled);
		}
	}

	private async upload(outgoing: Outgoing): Promise<void> {
		const { file, entry } = outgoing;
		const progress = element("progress", { max: file.size, value: 0 });
		outgoing.accepted = true;
		entry.firstChild?.replaceWith(progress);
		for (let start = 0; start < file.size; start += blockSize) {
			const block = await file.slice(start, start + blockSize).arrayBuffer();
			if (this.channel.bufferedAmount > blockSize) {
				await new Promise((drained) => this.channel.addEventListener("bufferedamountlow", drained, { once: true }));
			}
			if (this.outgoing !== outgoing) {
				return;
			}
			for (let at = 0; at < block.byteLength; at += chunkSize) {
				this.channel.send(block.slice(at, at + chunkSize));
			}
			progress.value = start;
		}
	}

	private withdraw(why: string): void {
		this.send({ step: "withdrawn" });
		this.endOutgoing(why);
	}

	private endOutgoing(result: string): void {
		this.outgoing?.entry.replaceChildren(result);
		this.outgoing = undefined;
	}

	private askToAccept(name: string, size: number): void {
		if (this.incoming !== undefined || name.length > maxName || !Number.isInteger(size) || size < 0 || size > maxSize) {
			this.send({ step: "declined" });
			return;
		}
		const incoming: Incoming = { name, entry: this.addEntry(titleOf(name, size)), progress: element("progress", { max: size, value: 0 }), received: 0 };
		const accept = (): void => {
			incoming.content = new Uint8Array(size);
			incoming.entry.replaceChildren(incoming.progress, button(t.file.cancel, () => this.decline()));
			this.send({ step: "accepted" });
			this.onBytes(new Uint8Array()); // an empty file is complete already
		};
		incoming.entry.append(button(t.file.accept, accept), button(t.file.decline, () => this.decline()));
		this.incoming = incoming;
	}

	private onBytes(bytes: Uint8Array): void {
		const { incoming } = this;
		if (incoming?.content === undefined) {
			return;
		}
		if (incoming.received + bytes.length > incoming.content.length) {
			this.decline();
			return;
		}
		incoming.content.set(bytes, incoming.received);
		incoming.received += bytes.length;
		incoming.progress.value = incoming.received;
		if (incoming.received === incoming.content.length) {
			// With this type the browser only ever saves it, and never shows it as a page of this origin.
			const href = URL.createObjectURL(new Blob([incoming.content], { type: "application/octet-stream" }));
			const link = element("a", { href, download: incoming.name }, t.file.saveAgain);
			this.send({ step: "received" });
			this.endIncoming(t.file.received, " ", link);
			link.click();
		}
	}

	private decline(): void {
		this.send({ step: "declined" });
		this.endIncoming(t.file.declined);
	}

	private endIncoming(...result: (Node | string)[]): void {
		this.incoming?.entry.replaceChildren(...result);
		this.incoming = undefined;
	}
}

function titleOf(name: string, size: number): string {
	const amount = size < 1e6 ? `${Math.ceil(size / 1e3)} kB` : `${(size / 1e6).toLocaleString(language, { maximumFractionDigits: 1 })} MB`;
	return t.file.title(name, amount);
}
