import { useMemo } from "react";
import { type Coverage, coverageOf } from "../alerts/coverage";
import type { ListAlertsResponse } from "../gen/alert_pb";
import { type DescribeResponse, InventoryState, type SavedSearch } from "../gen/catalog_pb";
import { useAgentless, useDeviceSetSources } from "./agentless";
import { api } from "./clients";
import { type Polled, refresh, usePolled } from "./polled";
import { useDevices, useMine, useWhoami } from "./queries";

/** Controllers tell only technicians about the fleet. */
export const useIsTechnician = (): boolean => Boolean(useWhoami().data?.technician);

export const useAlerts = (): Polled<ListAlertsResponse> =>
	usePolled(["alerts", "list"], (call) => api.alerts.list({ maxMachines: 1000 }, call), {
		every: (list) => (list.alerts.length > 500 ? 30_000 : 5000),
		enabled: useIsTechnician(),
	});

/** undefined until it is known. */
export function useCoverage(): Coverage | undefined {
	const devices = useDevices().data;
	const places = useMine().data?.places;
	const agentless = useAgentless().data;
	const sources = useDeviceSetSources().data?.length;
	const off = useAlerts().data?.switchedOff;
	const coverage = useMemo(() => devices && places && coverageOf([...devices, ...(agentless ?? [])], places, sources), [devices, agentless, places, sources]);
	return useMemo(() => coverage && { ...coverage, switchedOff: off }, [coverage, off]);
}

export const endSilence = (id: string): Promise<void> => api.silences.end({ id }).then(() => refresh("alerts"));

export const useDescription = (device: string, enabled = true): Polled<DescribeResponse> =>
	usePolled(["device", device], (call) => api.search.describe({ device }, call), {
		every: (d) => (d.hit?.inventoryState === InventoryState.REPORTED && !d.inventory?.origin && !d.linked ? 15_000 : 5000),
		enabled,
	});

export const useSavedSearches = (): Polled<SavedSearch[]> =>
	usePolled(["searches"], async (call) => (await api.search.savedSearches({}, call)).searches, {
		every: 30_000,
		enabled: useIsTechnician(),
	});

export const useReceivers = (enabled = true) =>
	usePolled(["receivers"], async (call) => (await api.notify.listReceivers({}, call)).receivers, { every: 15_000, enabled });
