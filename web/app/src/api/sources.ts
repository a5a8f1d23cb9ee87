import { type CallOptions, createClient } from "@connectrpc/connect";
import { queryOptions } from "@tanstack/react-query";
import { SourceService } from "../gen/sources_pb";
import type { SourceStatus } from "../gen/status_pb";
import { transport } from "./clients";
import { type Polled, usePolled } from "./polled";
import { cache } from "./queries";

// This client is not among the others, so that its schemas are fetched with the pages that need them.
export const sourceService = createClient(SourceService, transport);

export const kindsQuery = queryOptions({ queryKey: ["kinds"], queryFn: async () => (await sourceService.kinds({})).kinds });

export async function listWithDeviceSets(call: CallOptions): Promise<SourceStatus[]> {
	const [kinds, { sources }] = await Promise.all([cache.fetchQuery(kindsQuery), sourceService.list({}, call)]);
	return sources.filter((s) => kinds.some((k) => k.many && k.name === s.source?.kind));
}

/** All sources that the technician may read, or those at an adopted host's address. While no controller answers, their states are unknown. */
export function useSources(host = ""): Polled<SourceStatus[]> {
	const answer = usePolled(["agentless", "sources", host], async (call) => (await sourceService.list({ host }, call)).sources, { every: (sources) => (sources.some((s) => s.devices !== 1) ? 5000 : 15_000) });
	return answer.error === undefined ? answer : { ...answer, data: answer.data?.map((s) => ({ ...s, state: "unknown", reason: "", poller: "" })) };
}

/** The customer whose managers may change a source, or "" if only admins may. */
export const delegatedTo = (s: SourceStatus | undefined): string => (s?.source?.delegated ? s.source.customer : "");
