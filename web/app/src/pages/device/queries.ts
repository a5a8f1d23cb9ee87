import { createClient } from "@connectrpc/connect";
import { api, transport } from "../../api/clients";
import { type Polled, usePolled } from "../../api/polled";
import type { EventsResponse } from "../../gen/catalog_pb";
import { LiveService } from "../../gen/live_pb";

export const liveService = createClient(LiveService, transport);

export const useEvents = (device: string, limit: number, text = "", withoutLogins = false): Polled<EventsResponse> =>
	usePolled(["events", device, limit, text, withoutLogins], (call) => api.search.events({ nodes: [device], limit, text, withoutLogins }, call), { every: 15_000 });
