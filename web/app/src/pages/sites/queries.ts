import { createClient } from "@connectrpc/connect";
import { api, transport } from "../../api/clients";
import { type Polled, usePolled } from "../../api/polled";
import { HostService } from "../../gen/host_pb";
import type { Site } from "../../gen/site_pb";

export const hostService = createClient(HostService, transport);

/** The same with what their gateways say. An empty label stands for all. */
export const useLiveSites = (site: string): Polled<Site[]> =>
	usePolled(["sites", "live", site], async (call) => (await api.sites.list({ site }, call)).sites, { every: (sites) => 2000 + 100 * sites.length });
