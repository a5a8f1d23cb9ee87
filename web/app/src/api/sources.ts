import { createClient } from "@connectrpc/connect";
import { SourceService } from "../gen/sources_pb";
import type { SourceStatus } from "../gen/status_pb";
import { transport } from "./clients";
import { type Polled, usePolled } from "./polled";

// This client is not among the others, so that its schemas are fetched with the pages that need them.
export const sourceService = createClient(SourceService, transport);

/** All sources that the technician may read, or those at an adopted host's address. While no controller answers, their states are unknown. */
export function useSources(host = ""): Polled<SourceStatus[]> {
	const answer = usePolled(["agentless", "sources", host], async (call) => (await sourceService.list({ host }, call)).sources, { every: 15_000 });
	return answer.error === undefined ? answer : { ...answer, data: answer.data?.map((s) => ({ ...s, state: "unknown", reason: "", poller: "" })) };
}
