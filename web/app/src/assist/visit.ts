import { Call, type CallState, type Signal } from "./call";
import { Chat } from "./chat";
import { button, element, setText } from "./dom";
import { type Ending, type Hello, type RoomState, Signalling } from "./signalling";
import { t } from "./text";
import { fieldsOf } from "./words";

/** What the guest's page and the technician's do differently. */
interface Side {
	role: "guest" | "technician";
	state: (room: RoomState) => void;
	/** Sets a new call up, before its offer or answer. */
	prepare: (call: Call) => void;
	/** Takes what the other browser has sent, which may be anything. */
	message: (fields: Record<string, unknown>) => void;
	ended?: () => void;
}

/** Where the technician points, as fractions of the picture's width and height. */
export type Pointer = [x: number, y: number];

/**
 * What both pages have: the heading, the status, the Stop button, the chat and the connections.
 * The body's data-phase is "before", "open" or "ended", and the style sheet shows parts by it.
 */
export class Visit {
	readonly heading = element("h1", {}, t.title);
	readonly chat = new Chat((chat) => this.tell({ chat }));
	signalling: Signalling | undefined;
	ended = false;
	private readonly status = element("p", { className: "status", role: "status" });
	private room: RoomState | undefined;
	private nodeAnswers = true;
	private call: Call | undefined;
	/** The id of the page that the guest has called. */
	private called: string | undefined;
	private callState: CallState = "connecting";

	constructor(private readonly side: Side) {}

	show(...parts: Node[]): void {
		const stop = button(t.stop, () => this.stop(), "stop while-live");
		document.body.className = this.side.role;
		document.body.dataset.phase = "before";
		document.body.replaceChildren(element("header", {}, this.heading, stop), element("main", {}, this.status, element("div", { className: "stack" }, ...parts), this.chat.view));
	}

	/** Takes a seat in the room, which spends a guest's link. */
	join(hello: Hello): void {
		if (this.signalling !== undefined || this.ended) {
			return;
		}
		if (!("RTCPeerConnection" in window)) {
			this.end("unsupported");
			return;
		}
		document.body.dataset.phase = "open";
		addEventListener("beforeunload", (event) => {
			if (this.call?.connected) {
				event.preventDefault(); // the browser then asks before the chat and the picture are lost
			}
		});
		this.signalling = new Signalling(
			{ ...hello, page: crypto.randomUUID() },
			{
				state: (room) => this.onState(room),
				signal: (signal) => this.onSignal(signal),
				interrupted: () => {
					this.nodeAnswers = false;
					void this.showStatus();
				},
				// A node that has restarted no longer knows the room.
				over: (why) => this.end(why === "unknown" ? "withdrawn" : why),
			},
		);
		void this.showStatus();
	}

	private onState(room: RoomState): void {
		if (this.ended) {
			this.signalling?.send({ stop: true }); // the node was out of reach when Stop was pressed
			return;
		}
		this.room = room;
		this.nodeAnswers = true;
		this.side.state(room);
		if (this.side.role === "guest" && room.other !== undefined && (room.other !== this.called || this.call?.hopeless)) {
			this.called = room.other;
			this.replaceCall(crypto.randomUUID());
			this.call?.describe().catch(console.warn);
		}
		void this.showStatus();
	}

	private onSignal(signal: Signal): void {
		if (this.ended) {
			return;
		}
		if (this.side.role === "technician" && signal.description?.type === "offer") {
			this.replaceCall(signal.call);
		}
		if (this.call?.id === signal.call) {
			this.call?.receive(signal).catch(console.warn); // a call that does not connect is replaced
		}
	}

	private replaceCall(id: string): void {
		this.hangUp();
		const call = new Call(id, this.room?.ice ?? { urls: [] }, (signal) => this.signalling?.send({ signal }));
		this.call = call;
		call.connection.addEventListener("connectionstatechange", () => void this.showStatus());
		call.messages.addEventListener("open", () => void this.showStatus());
		call.messages.onmessage = (event) => this.onMessage(fieldsOf(event.data));
		this.chat.useChannel(call.files);
		this.side.prepare(call);
	}

	private onMessage(fields: Record<string, unknown>): void {
		const isGuest = this.side.role === "guest";
		if (typeof fields.chat === "string") {
			this.chat.addMessage(isGuest ? (this.room?.technician ?? "") : t.guest, fields.chat);
		}
		this.side.message(fields);
	}

	tell(message: { chat: string } | { pointer: Pointer | null } | { sharing: boolean }): void {
		if (this.call?.messages.readyState === "open") {
			this.call.messages.send(JSON.stringify(message));
		}
	}

	private async showStatus(): Promise<void> {
		const state = (await this.call?.state().catch(() => undefined)) ?? "connecting";
		if (this.ended) {
			return;
		}
		// The cause of a failure stays on the page during the next attempt.
		if (state !== "connecting" || isConnected(this.callState)) {
			this.callState = state;
		}
		const usable = isConnected(state) && this.call?.messages.readyState === "open";
		this.chat.enable(usable);
		document.body.classList.toggle("connected", usable && this.nodeAnswers && this.room?.other !== undefined);
		setText(this.status, this.statusText());
	}

	private statusText(): string {
		if (!this.nodeAnswers) {
			return t.noNode;
		}
		if (this.room === undefined || this.room.other !== undefined) {
			return t.call[this.callState];
		}
		if (this.side.role === "guest") {
			return t.waitingFor(this.room.technician);
		}
		return this.room.link === undefined ? t.guestAway : t.linkWaits;
	}

	/** Stopping needs neither the node nor the other page. */
	stop(): void {
		this.signalling?.send({ stop: true });
		this.end(this.side.role);
	}

	private end(why: Ending): void {
		if (this.ended) {
			return;
		}
		this.ended = true;
		this.side.ended?.();
		this.hangUp();
		document.body.dataset.phase = "ended";
		document.body.classList.remove("connected");
		setText(this.status, `${why === this.side.role ? t.youStopped : t.endings[why]} ${t.nothingShared}`);
	}

	private hangUp(): void {
		this.chat.enable(false);
		this.chat.useChannel(undefined);
		this.call?.connection.close();
	}
}

const isConnected = (state: CallState): boolean => state === "direct" || state === "relayed";
