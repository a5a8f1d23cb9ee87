import type { RecordedEvent } from "../../gen/recordings_pb";
import { eventKinds, joined, type Stage } from "../../player/playback";
import { themedTerminal } from "../../term/theme";

/** A larger terminal is shown at this size, so that a recording cannot exhaust the browser. */
const mostColumns = 1000;
const mostRows = 300;
const smallestFontSize = 9;

/** Replays a terminal or a command at its recorded size. Nothing that the terminal answers goes anywhere. */
export class TerminalStage implements Stage {
	private readonly themed = themedTerminal({ disableStdin: true, linkHandler: { activate: () => {} } });
	private readonly term = this.themed.term;
	private readonly usualFontSize = this.term.options.fontSize ?? smallestFontSize;
	private width = 0;
	private readonly resizes = new ResizeObserver(([entry]) => {
		// Fitting changes the height, and must not call for itself.
		if (entry !== undefined && entry.contentRect.width !== this.width) {
			this.width = entry.contentRect.width;
			requestAnimationFrame(() => this.host.hasChildNodes() && this.fit());
		}
	});

	constructor(
		private readonly host: HTMLElement,
		label: string,
	) {
		this.term.open(host);
		this.term.textarea?.setAttribute("aria-label", label);
		this.term.attachCustomKeyEventHandler(() => false); // Tab leaves it
		this.resizes.observe(host.parentElement ?? host);
	}

	/** Makes the letters smaller until all columns are in view. Below the smallest size, the window scrolls. */
	private fit(): void {
		const frame = this.host.parentElement;
		this.term.options.fontSize = this.usualFontSize;
		for (let size = this.usualFontSize - 0.5; size >= smallestFontSize && frame !== null && frame.scrollWidth > frame.clientWidth; size -= 0.5) {
			this.term.options.fontSize = size;
		}
	}

	clear(): void {
		this.term.reset();
	}

	async show(events: RecordedEvent[]): Promise<void> {
		const text = new TextDecoder();
		let output: Uint8Array[] = [];
		for (const { kind, data } of events) {
			if (kind === eventKinds.output) {
				output.push(data);
			} else if (kind === eventKinds.command) {
				output.push(new TextEncoder().encode(`$ ${text.decode(data).replace(/\p{Cc}/gu, " ")}\r\n`));
			} else if (kind === eventKinds.size) {
				await this.write(output);
				output = [];
				const [columns = 0, rows = 0] = text.decode(data).split("x").map(Number);
				this.term.resize(Math.min(columns || 80, mostColumns), Math.min(rows || 24, mostRows));
				this.fit();
			}
		}
		await this.write(output);
	}

	private async write(pieces: Uint8Array[]): Promise<void> {
		if (pieces.length > 0) {
			await new Promise<void>((written) => this.term.write(joined(pieces), written));
		}
	}

	dispose(): void {
		this.resizes.disconnect();
		this.themed.unfollow();
		this.term.dispose();
		this.host.replaceChildren();
	}
}
