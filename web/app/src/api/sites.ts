import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import type { Client } from "../gen/client_pb";
import type { Site } from "../gen/site_pb";
import { api } from "./clients";
import { type Polled, refresh, usePolled } from "./polled";
import { cache } from "./queries";

/** The sites as they are signed. The node answers at once, whoever else is down. The topic "policy" covers records too. */
export const useSites = (): UseQueryResult<Site[]> =>
	useQuery({ queryKey: ["policy", "sites"], queryFn: async ({ signal }) => (await api.sites.list({ recordsOnly: true }, { signal })).sites });

export const useClients = (site: string): Polled<Client[]> =>
	usePolled(["sites", "clients", site], async (call) => (await api.clients.list({ site }, call)).clients, { every: 5000 });

export function refreshSites(): void {
	void cache.invalidateQueries({ queryKey: ["policy", "sites"] });
	void refresh("sites");
}
