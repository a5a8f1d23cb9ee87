import type { QueryClient } from "@tanstack/react-query";
import type { WatchResponse } from "../gen/console_pb";
import type { Device, Peer } from "../gen/local_pb";

/** Brings one message of the node into what is shown. */
export function take(cache: QueryClient, message: WatchResponse): void {
	if (message.devices.length > 0 || message.gone.length > 0) {
		cache.setQueryData<Device[]>(["devices"], (old) => old && patched(old, keepMonitored(old, message.devices), message.gone));
	}
	if (message.peers.length > 0) {
		cache.setQueryData<Peer[]>(["peers"], (old) => old && patched(old, message.peers, []));
		cache.setQueryData<Device[]>(["devices"], (old) => old && reached(old, message.peers));
	}
	const changed = new Set(message.changed);
	if (changed.has("technicians")) {
		// It comes with any change of records, and what a policy allows goes by those.
		changed.add("policy");
		changed.add("whoami"); // a mandate may have begun or ended
	}
	for (const topic of changed) {
		if (topic !== "many") {
			void cache.invalidateQueries({ queryKey: topic === "agentless" ? ["fleet", topic] : [topic] });
		}
	}
	if (changed.has("many") || changed.has("agentless")) {
		// Among thousands something changes all the time, so an answer that is on its way is awaited.
		void cache.invalidateQueries({ queryKey: ["fleet", "deviceSets"] }, { cancelRefetch: false });
	}
}

/** Only the list has the state that the controllers see of a machine which this one may not meet. */
function keepMonitored(old: Device[], rows: Device[]): Device[] {
	const monitored = new Map(old.flatMap((d) => (d.monitored ? [[d.id, d]] : [])));
	return rows.map((row) => {
		const before = monitored.get(row.id);
		const seen = row.state === "no-access" ? before : row;
		return before && seen && before.customer === row.customer ? { ...row, monitored: true, state: seen.state, online: seen.online } : row;
	});
}

/** Rows take the place of those with the same id; new ones go to the end. */
export function patched<T extends { id: string }>(old: T[], rows: T[], gone: string[]): T[] {
	const fresh = new Map(rows.map((r) => [r.id, r]));
	const away = new Set(gone);
	const out: T[] = [];
	for (const row of old) {
		const now = fresh.get(row.id);
		if (now !== undefined) {
			out.push(now);
			fresh.delete(row.id);
		} else if (!away.has(row.id)) {
			out.push(row);
		}
	}
	out.push(...fresh.values());
	return out;
}

function reached(devices: Device[], peers: Peer[]): Device[] {
	const by = new Map(peers.map((p) => [p.id, p]));
	return devices.map((d) => {
		const p = by.get(d.id);
		return p === undefined ? d : { ...d, online: p.online, path: p.path, state: p.online ? "online" : d.state === "online" || d.state === "not-asked" ? "offline" : d.state };
	});
}
