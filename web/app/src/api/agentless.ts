import { Code, ConnectError } from "@connectrpc/connect";
import { useMemo } from "react";
import { isAgentless, type Listed, listedOf, unconfirmed } from "../agentless/model";
import { api } from "./clients";
import { type Polled, usePolled } from "./polled";
import { useDevices, useWhoami } from "./queries";

/** The devices without an agent that the technician may read. Watch names their topic when one changes. */
export function useAgentless(): Polled<Listed[]> {
	const answer = usePolled(
		["agentless", "devices"],
		async (call) => {
			const { hits, noAgentless } = await api.search.search({ query: 'device.role == "agentless"', recordsOnly: true }, call);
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
