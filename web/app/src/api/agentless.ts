import { Code, ConnectError } from "@connectrpc/connect";
import { useMemo } from "react";
import { isAgentless, type Listed, listedOf, type DeviceSetSource, deviceSetSourceOf, unconfirmed } from "../agentless/model";
import { deviceOf } from "../lib/named";
import { among } from "../search/query";
import { api } from "./clients";
import { type Polled, usePolled } from "./polled";
import { useDevices, useWhoami } from "./queries";

/** The devices without an agent that the technician may read, except those of device sets. Watch names their topic when one changes. */
export function useAgentless(): Polled<Listed[]> {
	const answer = usePolled(
		["agentless", "devices"],
		async (call) => {
			const { hits, noAgentless } = await api.search.search({ query: 'device.role == "agentless"', recordsOnly: true, withoutMany: true }, call);
			return { devices: hits.flatMap(({ record }) => (record && isAgentless(record) ? listedOf(record) : [])), noAgentless };
		},
		{ every: 15_000, enabled: Boolean(useWhoami().data?.technician) },
	);
	return useMemo(() => {
		const { devices, noAgentless } = answer.data ?? {};
		// Without a controller the node gives those that it knew last.
		const error = answer.error ?? (noAgentless ? new ConnectError(noAgentless, Code.Unavailable) : undefined);
		return error === undefined ? { ...answer, data: devices } : { data: devices?.length ? devices.map(unconfirmed) : undefined, at: 0, error };
	}, [answer]);
}

/** The members, and then the devices without an agent. useDevices is for what only a member can do. */
export function useListed(): Listed[] {
	const members = useDevices().data;
	const agentless = useAgentless().data;
	return useMemo(() => [...(members ?? []), ...(agentless ?? [])], [members, agentless]);
}

/** The brokers and accounts that the technician may read. Their devices are counted by this, and never fetched whole. */
export function useDeviceSetSources(): Polled<DeviceSetSource[]> {
	const answer = usePolled(["deviceSets", "sources"], async (call) => (await import("./sources")).listWithDeviceSets(call), { every: 15_000, enabled: Boolean(useWhoami().data?.technician) });
	return useMemo(() => ({ ...answer, data: answer.data?.map((s) => deviceSetSourceOf(answer.error === undefined ? s : { ...s, state: "unknown", reason: "" })) }), [answer]);
}

/** useListed, and a few devices of device sets: those that these IDs or names stand for, and the first that have this text in their names. */
export function useListedWith(words: readonly string[], text = ""): Listed[] {
	const listed = useListed();
	const missing = words.filter((word) => deviceOf(listed, word) === undefined);
	const queries = [missing.length > 0 && `${among("id", missing)} || ${among("name", missing)}`, text !== "" && `device.name.contains(${JSON.stringify(text.toLowerCase())})`].filter((q) => q !== false);
	const { data, error } = usePolled(
		["deviceSets", "named", queries],
		async (call) => {
			const answers = await Promise.all(queries.map((query) => api.search.search({ query, onlyMany: true, recordsOnly: true, limit: Math.max(missing.length, 20) }, call)));
			return [...new Map(answers.flatMap((a) => a.hits.flatMap(({ record }) => (record ? [[record.id, listedOf(record)]] : [])))).values()];
		},
		{ every: 30_000, keep: true, enabled: Boolean(useDeviceSetSources().data?.length) && queries.length > 0 },
	);
	return useMemo(() => [...listed, ...(data ?? []).map((d) => (error === undefined ? d : unconfirmed(d)))], [listed, data, error]);
}
