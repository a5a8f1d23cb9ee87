import type { Equipment, Neighbour, Port } from "../../../gen/inventory_pb";
import type { PortReadings } from "./readings";

export interface PortRow {
	id: string;
	/** Its place in the device's own order. */
	index: number;
	port: Port;
	neighbours: string;
	received: number | undefined;
	sent: number | undefined;
	errors: number | undefined;
	poe: boolean;
}

const nameOf = (n: Neighbour): string => `${n.name || n.address || n.chassisId} ${n.remotePort === n.chassisId ? "" : n.remotePort}`.trim();

export function portRows({ ports, neighbours }: Equipment, readings: PortReadings | undefined): PortRow[] {
	const heard = new Map<string, string[]>();
	for (const n of neighbours) {
		heard.set(n.port, [...(heard.get(n.port) ?? []), nameOf(n)]);
	}
	return ports.map((port, index) => ({
		id: String(index),
		index,
		port,
		neighbours: heard.get(port.name)?.join(", ") ?? "",
		received: readings?.get("interface_received_bytes_per_second", port.name),
		sent: readings?.get("interface_sent_bytes_per_second", port.name),
		errors: readings?.get("interface_errors_per_second", port.name),
		poe: readings?.get("poe_delivering", port.name) === 1,
	}));
}

/** A desk's port that is down is no fault, but an uplink's is. */
export function lookOf({ port, errors = 0 }: PortRow): "up" | "errors" | "broken" | "down" | "disabled" | "unknown" {
	switch (port.state) {
		case "up":
			return errors > 0 ? "errors" : "up";
		case "down":
			return port.uplink ? "broken" : "down";
		case "disabled":
			return "disabled";
		default:
			return "unknown";
	}
}

/** What is printed beside a socket: the last number of its name. */
export const socketLabel = (name: string): string => /(\d{1,4})\D{0,8}$/.exec(name)?.[1] ?? [...name].slice(0, 3).join("");

/** The most sockets that a front panel shows: a stack of eight switches. */
export const mostSockets = 8 * 52;

const block = 12;

/** The sockets in blocks of twelve. A new block begins where the names change, as from "Gi1/0/48" to "Te1/1/1". */
export function blocksOf(sockets: PortRow[]): PortRow[][] {
	const stem = (row: PortRow | undefined): string | undefined => row?.port.name.replace(/\d+\D{0,8}$/, "");
	const blocks: PortRow[][] = [];
	for (const row of sockets) {
		const last = blocks.at(-1);
		if (last !== undefined && last.length < block && stem(last[0]) === stem(row)) {
			last.push(row);
		} else {
			blocks.push([row]);
		}
	}
	return blocks;
}
