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
			if (noAgentless !== "") {
				throw new ConnectError(noAgentless, Code.Unavailable);
			}
			return hits.flatMap(({ record }) => (record && isAgentless(record) ? listedOf(record) : []));
		},
		{ every: 15_000, enabled: Boolean(useWhoami().data?.technician) },
	);
	return useMemo(() => (answer.error === undefined ? answer : { ...answer, data: answer.data?.map(unconfirmed) }), [answer]);
}

/** The members, and then the devices without an agent. useDevices is for what only a member can do. */
export function useListed(): Listed[] {
	const members = useDevices().data;
	const agentless = useAgentless().data;
	return useMemo(() => [...(members ?? []), ...(agentless ?? [])], [members, agentless]);
}
