import { createClient } from "@connectrpc/connect";
import { api, transport } from "../../api/clients";
import { type Polled, usePolled } from "../../api/polled";
import { type DiscoverResponse, DiscoveryService } from "../../gen/discovery_pb";
import { HostService } from "../../gen/host_pb";
import { MapService, type SiteMap } from "../../gen/map_pb";
import type { Site } from "../../gen/site_pb";

export const hostService = createClient(HostService, transport);
export const discoveryService = createClient(DiscoveryService, transport);
const mapService = createClient(MapService, transport);

export const useMap = (site: string): Polled<SiteMap> => usePolled(["agentless", "map", site], (call) => mapService.map({ site }, call), { every: 15_000 });

/** What the last sweeps have found. Asking sweeps nothing. */
export const useDiscovered = (site: string): Polled<DiscoverResponse> =>
	usePolled(["agentless", "discovered", site], (call) => discoveryService.discover({ site, last: true }, call), { every: 30_000 });

/** The same with what their gateways say. An empty label stands for all. */
export const useLiveSites = (site: string): Polled<Site[]> =>
	usePolled(["sites", "live", site], async (call) => (await api.sites.list({ site }, call)).sites, { every: (sites) => 2000 + 100 * sites.length });
