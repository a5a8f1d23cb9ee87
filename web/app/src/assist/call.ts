export interface Signal {
	/** The id of the call, so that late signals of an earlier one are ignored. */
	call: string;
	description?: RTCSessionDescriptionInit;
	candidate?: RTCIceCandidateInit;
}

export type CallState = "connecting" | "direct" | "relayed" | "interrupted" | "blockedHere" | "blockedThere" | "noPath";

// A call without a connection first names the cause on both pages, and is then made anew.
const diagnoseMs = 8000;
const replaceMs = 15_000;
/** Bounds the addresses that the other page can make this browser try. */
const maxCandidates = 64;

/** One WebRTC connection. The guest always makes the offer. */
export class Call {
	readonly connection: RTCPeerConnection;
	/** Chat and pointer have a channel of their own, so that they do not wait behind a file. */
	readonly messages: RTCDataChannel;
	readonly files: RTCDataChannel;
	private changedAt = Date.now();
	private wasConnected = false;
	private relayHere = false;
	private relayThere = false;
	private candidates = 0;

	constructor(
		readonly id: string,
		ice: RTCIceServer,
		private readonly send: (signal: Signal) => void,
	) {
		this.connection = new RTCPeerConnection({ iceServers: [ice], bundlePolicy: "max-bundle" });
		this.messages = this.connection.createDataChannel("messages", { negotiated: true, id: 0 });
		this.files = this.connection.createDataChannel("files", { negotiated: true, id: 1 });
		this.connection.onicecandidate = ({ candidate }) => {
			if (candidate !== null) {
				this.relayHere ||= isRelay(candidate);
				send({ call: id, candidate: candidate.toJSON() });
			}
		};
		this.connection.addEventListener("connectionstatechange", () => {
			this.wasConnected ||= this.connected;
			if (this.wasConnected) {
				this.changedAt = Date.now();
			}
		});
	}

	get connected(): boolean {
		return this.connection.connectionState === "connected";
	}

	get hopeless(): boolean {
		return !this.connected && Date.now() - this.changedAt > (this.wasConnected ? diagnoseMs : replaceMs);
	}

	/** Sends the offer, or the answer to one. */
	async describe(): Promise<void> {
		await this.connection.setLocalDescription();
		this.send({ call: this.id, description: this.connection.localDescription?.toJSON() });
	}

	async receive({ description, candidate }: Signal): Promise<void> {
		if (description !== undefined && this.connection.remoteDescription === null) {
			await this.connection.setRemoteDescription(description);
			if (description.type === "offer") {
				await this.describe();
			}
		} else if (candidate !== undefined && this.candidates < maxCandidates) {
			this.candidates++;
			this.relayThere ||= isRelay(candidate);
			await this.connection.addIceCandidate(candidate);
		}
	}

	async state(): Promise<CallState> {
		if (this.connected) {
			return pathIn(await this.connection.getStats());
		}
		if (this.wasConnected) {
			return "interrupted";
		}
		if (Date.now() - this.changedAt < diagnoseMs) {
			return "connecting";
		}
		if (!this.relayHere) {
			return "blockedHere";
		}
		return this.relayThere ? "noPath" : "blockedThere";
	}
}

const isRelay = ({ candidate }: RTCIceCandidateInit): boolean => candidate?.includes(" typ relay") === true;

interface Statistic {
	selectedCandidatePairId?: string;
	/** Firefox marks the pair itself. */
	selected?: boolean;
	localCandidateId?: string;
	candidateType?: string;
}

function pathIn(report: ReadonlyMap<string, Statistic>): CallState {
	const all = [...report.values()];
	const pairId = all.find((one) => one.selectedCandidatePairId !== undefined)?.selectedCandidatePairId;
	const pair = report.get(pairId ?? "") ?? all.find((one) => one.selected);
	const local = report.get(pair?.localCandidateId ?? "");
	if (local === undefined) {
		return "connecting";
	}
	return local.candidateType === "relay" ? "relayed" : "direct";
}
