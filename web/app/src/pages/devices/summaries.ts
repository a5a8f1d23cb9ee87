import type { CallOptions } from "@connectrpc/connect";
import { api } from "../../api/clients";
import type { DeviceSummary } from "../../gen/catalog_pb";

export const summariesKey = ["summaries"];

/** The summaries of all customers' machines are one question, so that turning the switch waits for no answer. */
export async function askForSummaries(call: CallOptions): Promise<{ byId: Map<string | undefined, DeviceSummary | undefined>; noInventory: string }> {
	const { hits, noInventory } = await api.search.search({ withoutMany: true, brief: true }, call);
	return { byId: new Map(hits.map(({ summary }) => [summary?.node, summary])), noInventory };
}
