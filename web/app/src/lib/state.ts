import type { Device } from "../gen/local_pb";
import type { Text } from "../text";
import type { Tone } from "../ui/parts";

type Seen = Pick<Device, "online" | "revoked" | "state"> & Partial<Pick<Device, "role" | "asleep" | "mayBeOff" | "removed" | "left" | "final">>;
export type State = keyof Text["state"];

/** How a machine is, as seen from this node. */
export function stateOf(d: Seen): State {
	if (d.revoked) {
		return "revoked";
	}
	if (d.online) {
		return "online";
	}
	switch (d.state) {
		case "no-access":
		case "not-asked":
		case "expired":
		case "stopped":
		case "unknown":
			return d.state;
		default:
			return d.role === "client" ? "disconnected" : "offline";
	}
}

/** The membership has expired although nobody has ended it, so an admin can renew it. */
export const needsRenewal = (d: Seen): boolean => stateOf(d) === "expired" && !d.final && d.role !== "client";

/** The state as people read it. A machine that sleeps is offline to everything else. */
export function stateWord(d: Seen, t: Text): string {
	if (d.left || (d.removed && !d.revoked)) {
		return d.left ? t.state.left : t.state.removed;
	}
	return t.state[d.asleep && stateOf(d) === "offline" ? "asleep" : stateOf(d)];
}

/** Only what should be up, was asked, and is silent is a fault: people shut their laptops. */
export function toneOf(d: Seen & Pick<Device, "role">): Tone {
	switch (stateOf(d)) {
		case "online":
			return "ok";
		case "revoked":
			return d.left ? "off" : "bad";
		case "offline":
			return d.mayBeOff ? "off" : "bad";
		case "expired":
			return needsRenewal(d) ? "warn" : "off";
		case "unknown":
			return d.role === "agentless" ? "warn" : "off";
		default:
			return "off";
	}
}
