import type { Signal } from "./call";
import type { Device } from "./device";
import type { Words } from "./en";

/** The messages are those of feature/browsers/assist/message.go. */
export interface Hello {
	words?: string;
	key: string;
	page?: string;
	name?: string;
}

export interface RoomState {
	technician: string;
	mesh: string;
	link?: string;
	guest?: string;
	other?: string;
	ice?: RTCIceServer;
	invite?: string;
	reported?: boolean;
}

export type Ending = keyof Words["endings"];

interface Listener {
	state: (state: RoomState) => void;
	signal?: (signal: Signal) => void;
	/** The node does not answer. The next state says that it is back. */
	interrupted: () => void;
	over: (why: Ending) => void;
}

// The node sends the state every 5 s.
const silenceMs = 12_000;
const giveUpMs = 60_000;
const retryMs = 2000;
/** A tab that was suspended for that minute still gets a few attempts. */
const minAttempts = 3;

/** The WebSocket to the technician's node. It connects again until it has heard nothing for a minute. */
export class Signalling {
	private socket: WebSocket | undefined;
	private heard = Date.now();
	private failures = 0;
	private timer: number | undefined;

	constructor(
		private readonly hello: Hello,
		private readonly listener: Listener,
	) {
		this.connect();
	}

	private connect(): void {
		const socket = new WebSocket(`wss://${location.host}/assist/socket`);
		this.socket = socket;
		socket.onopen = () => socket.send(JSON.stringify(this.hello));
		socket.onmessage = (event: MessageEvent<string>) => this.receive(event.data);
		socket.onclose = () => this.retry();
		this.after(silenceMs, () => this.retry());
	}

	private receive(text: string): void {
		this.heard = Date.now();
		this.failures = 0;
		this.after(silenceMs, () => this.retry());
		const { state, signal, over } = JSON.parse(text) as { state?: RoomState; signal?: Signal | null; over?: Ending };
		if (over !== undefined) {
			this.close();
			this.listener.over(over);
		} else if (state !== undefined) {
			this.listener.state(state);
		} else if (signal) {
			this.listener.signal?.(signal);
		}
	}

	private retry(): void {
		this.close();
		this.failures++;
		if (Date.now() - this.heard >= giveUpMs && this.failures >= minAttempts) {
			this.listener.over("lost");
			return;
		}
		this.listener.interrupted();
		this.after(retryMs, () => this.connect());
	}

	private after(ms: number, action: () => void): void {
		clearTimeout(this.timer);
		this.timer = window.setTimeout(action, ms);
	}

	/** The message is lost while there is no connection. */
	send(message: { signal: Signal } | { device: Device } | { stop: true }): void {
		if (this.socket?.readyState === WebSocket.OPEN) {
			this.socket.send(JSON.stringify(message));
		}
	}

	close(): void {
		clearTimeout(this.timer);
		if (this.socket !== undefined) {
			this.socket.onclose = null;
			this.socket.close();
		}
	}
}
