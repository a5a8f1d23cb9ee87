/** What pages share, narrowed to the customer with a code. The code "" leaves everything. */
import { useMemo } from "react";
import type { Listed, DeviceSetSource } from "../agentless/model";
import { type Coverage, coverageOf } from "../alerts/coverage";
import { isFiring, nodesOf } from "../alerts/state";
import type { ListAlertsResponse } from "../gen/alert_pb";
import type { Session } from "../gen/local_pb";
import type { Site } from "../gen/site_pb";
import { belongsTo } from "../lib/customer";
import { customerOfSites } from "../site/model";
import { useListed, useDeviceSetSources } from "./agentless";
import { useAlerts, useCoverage } from "./fleet";
import type { Polled } from "./polled";
import { useDevices, useMine, useSessions } from "./queries";
import { useSites } from "./sites";

function useOf<T extends { customer: string }>(all: T[] | undefined, code: string): T[] {
	return useMemo(() => (code === "" ? all : all?.filter((d) => belongsTo(code, d.customer))) ?? [], [all, code]);
}

export const useListedOf = (code: string): Listed[] => useOf(useListed(), code);
export const useDeviceSetSourcesOf = (code: string): DeviceSetSource[] => useOf(useDeviceSetSources().data, code);

/** The code and the labels that stand for it, for queries that compare text. */
export function useLabelsOf(code: string): string[] {
	const listed = useListedOf(code);
	const sources = useDeviceSetSourcesOf(code);
	return useMemo(() => (code === "" ? [] : [...new Set([code, ...[...listed, ...sources].map((d) => d.customer)])].sort()), [code, listed, sources]);
}

/** A grouped alert is a customer's if it names one of their machines. */
export function useAlertsOf(code: string): Polled<ListAlertsResponse> {
	const all = useAlerts();
	const listed = useListedOf(code);
	return useMemo(() => {
		if (code === "" || all.data === undefined) {
			return all;
		}
		const ids = new Set(listed.map((d) => d.id));
		const alerts = all.data.alerts.filter((a) => belongsTo(code, a.customer) || nodesOf(a).some((id) => ids.has(id)));
		return { ...all, data: { ...all.data, alerts, firing: alerts.filter(isFiring).length, pending: alerts.filter((a) => a.state === "pending").length } };
	}, [all, listed, code]);
}

/** undefined until it is known. */
export function useCoverageOf(code: string): Coverage | undefined {
	const all = useCoverage();
	const places = useMine().data?.places;
	const listed = useListedOf(code);
	const sources = useDeviceSetSourcesOf(code).length;
	return useMemo(() => {
		const { readable, hidden } = coverageOf(listed, places ?? [], sources);
		return all && { ...all, readable, hidden, switchedOff: all.switchedOff?.filter((a) => a.off || belongsTo(code, a.customer)) };
	}, [all, listed, places, sources, code]);
}

/** Gives the label of the customer that a site belongs to. */
export function useSiteCustomer(): (site: Site) => string {
	const members = useDevices().data;
	return useMemo(() => customerOfSites(members ?? []), [members]);
}

/** The sites that belong to the customer, or at which they have a machine. */
export function useSitesOf(code: string): Site[] {
	const sites = useSites().data;
	const listed = useListedOf(code);
	const customerOf = useSiteCustomer();
	return useMemo(() => {
		const used = new Set(listed.filter((d) => !d.revoked).map((d) => d.site));
		return (sites ?? []).filter((s) => used.has(s.name) || belongsTo(code, customerOf(s)));
	}, [sites, listed, customerOf, code]);
}

/** This machine's sessions with the customer's machines and LAN hosts. */
export function useSessionsOf(code: string): Session[] {
	const sessions = useSessions().data ?? [];
	const listed = useListedOf(code);
	const sites = useSitesOf(code);
	return sessions.filter(({ device }) => code === "" || listed.some((d) => d.name === device) || sites.some((s) => device.endsWith(`.${s.label}`)));
}
