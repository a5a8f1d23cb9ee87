import { QueryClient, queryOptions, type UseQueryResult, useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import type { ListAuditResponse } from "../gen/audit_pb";
import type { WhoamiResponse } from "../gen/console_pb";
import type { Forward } from "../gen/forward_pb";
import type { Device, Peer, PendingClaim, Session, StatusResponse, Technician } from "../gen/local_pb";
import type { MineResponse } from "../gen/meaning_pb";
import type { ListTerminalsResponse } from "../gen/terminal_pb";
import { allWindows } from "../lib/system";
import { api } from "./clients";
import { problemOf } from "./fault";

/**
 * What the node told last. It is fetched once, and again when Watch names its
 * topic: the first word of each key is a topic of WatchResponse.changed.
 */
export const cache = new QueryClient({
	defaultOptions: {
		queries: {
			staleTime: Number.POSITIVE_INFINITY,
			gcTime: 30 * 60_000,
			refetchOnWindowFocus: false,
			refetchOnReconnect: false,
			structuralSharing: false,
			retry: (count, e) => problemOf(e).kind === "unavailable" && count < 4,
			retryDelay: (count) => Math.min(500 * 2 ** count, 4000),
			networkMode: "always",
		},
		mutations: { networkMode: "always" },
	},
});

export const whoamiQuery = queryOptions({ queryKey: ["whoami"], queryFn: ({ signal }) => api.console.whoami({}, { signal }) });

export const useWhoami = (): UseQueryResult<WhoamiResponse> => useQuery(whoamiQuery);

export const useStatus = (enabled = true): UseQueryResult<StatusResponse> =>
	// What is said of the mesh was checked less than a minute ago.
	useQuery({ queryKey: ["status"], queryFn: ({ signal }) => api.node.status({}, { signal }), refetchInterval: 30_000, enabled });

export const devicesQuery = queryOptions({
	queryKey: ["devices"],
	queryFn: async ({ signal }) => (await api.node.devices({}, { signal })).devices,
	// Watch does not tell of the machines whose state only a controller sees.
	refetchInterval: ({ state }) => Boolean(state.data?.some((d) => d.monitored)) && 15_000,
});

export const useDevices = (): UseQueryResult<Device[]> => useQuery(devicesQuery);

/** Whether these machines, by name or ID, all run Windows. */
export const useWindows = (chosen: string[]): boolean => allWindows(chosen, useDevices().data);

export const usePeers = (): UseQueryResult<Peer[]> =>
	useQuery({ queryKey: ["peers"], queryFn: async ({ signal }) => (await api.node.peers({}, { signal })).peers });

export const usePending = (): UseQueryResult<PendingClaim[]> =>
	useQuery({
		queryKey: ["pending"],
		queryFn: async ({ signal }) => (await api.invites.pending({}, { signal })).pending,
	});

export const mineQuery = queryOptions({ queryKey: ["policy", "mine"], queryFn: ({ signal }) => api.meaning.mine({}, { signal }) });

/** What the technician of this page may do, and where. */
export const useMine = (): UseQueryResult<MineResponse> => useQuery(mineQuery);

/** The devices on which they may open a terminal. */
export function useShells(): ReadonlySet<string> {
	const places = useMine().data?.places;
	return useMemo(() => new Set(places?.filter((p) => p.verbs.includes("shell")).map((p) => p.device)), [places]);
}

export const useSessions = (): UseQueryResult<Session[]> =>
	useQuery({
		queryKey: ["sessions"],
		queryFn: async ({ signal }) => (await api.sessions.list({}, { signal })).sessions,
	});

/** Watch does not tell of their connections. */
export const useForwards = (enabled: boolean): UseQueryResult<Forward[]> =>
	useQuery({
		queryKey: ["sessions", "forwards"],
		queryFn: async ({ signal }) => (await api.forwards.list({}, { signal })).forwards,
		refetchInterval: 5000,
		staleTime: 0,
		enabled,
	});

/** Only the devices know them, so they are polled too. An empty device stands for all. */
export const useHeldTerminals = (device: string): UseQueryResult<ListTerminalsResponse> =>
	useQuery({
		queryKey: ["sessions", "terminals", device],
		queryFn: ({ signal }) => api.terminals.list({ device }, { signal }),
		refetchInterval: 10_000,
		gcTime: 0,
	});

/** One that is gone already counts as ended. */
export async function endTerminal(device: string, id: string): Promise<void> {
	try {
		await api.terminals.end({ device, id });
	} catch (e) {
		if (problemOf(e).kind !== "not found") {
			throw e;
		}
	}
	void cache.invalidateQueries({ queryKey: ["sessions"] });
}

/** How many of the newest records the pages show. */
export const auditShown = 2000;

export const useAudit = ({ customer = "", person = "", machine = "", search = "", limit = auditShown, enabled = true } = {}): UseQueryResult<ListAuditResponse> =>
	useQuery({
		queryKey: ["audit", customer, person, machine, search, limit],
		enabled,
		queryFn: ({ signal }) => api.audit.list({ limit, customer, person, machine, search }, { signal }),
	});

export const useTechnicians = (): UseQueryResult<Technician[]> =>
	useQuery({
		queryKey: ["technicians"],
		queryFn: async ({ signal }) => (await api.node.technicians({}, { signal })).technicians,
	});
