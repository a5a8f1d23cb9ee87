/** The sources of the day's work. Each loads its service's schema on demand, since the navigation is part of the first load. */
import { useMemo } from "react";
import { useIsTechnician } from "../api/fleet";
import { type Polled, usePolled } from "../api/polled";
import type { ListJobsResponse } from "../gen/job_pb";
import type { PatchCounts } from "../gen/patch_pb";
import type { Proposal } from "../gen/proposal_pb";
import type { ListResponse } from "../gen/snapshots_pb";
import type { ListTicketsRequest, TicketList } from "../gen/tickets_pb";
import { belongsTo, customerSelector } from "../lib/customer";

/** Whose work is shown: one device's, or else that of the customer with a code. The code "" is everybody's. */
export interface Scope {
	customer: string;
	device?: { id: string; name: string };
}

type TicketQuestion = Partial<Omit<ListTicketsRequest, "$typeName" | "$unknown">>;

export function useTickets(question: TicketQuestion, { enabled = true, every = 15_000 } = {}): Polled<TicketList> {
	const isTechnician = useIsTechnician();
	return usePolled(["tickets", question], async (call) => (await import("../api/tickets")).deskService.list(question, call), { every, enabled: enabled && isTechnician });
}

/** The head of the queue, with the counts of all of it. The navigation, the tiles and the card share the answer. */
export const useQueue = ({ customer, device }: Scope): Polled<TicketList> => useTickets({ customer, machine: device?.id ?? "", limit: 5 });

/** The node's list of backups, narrowed to a scope. It has retired backups too. */
export function useBackups({ customer, device }: Scope, every = 60_000): Polled<ListResponse> {
	const all = usePolled(["backups", "list"], async (call) => (await import("../api/snapshots")).snapshots.list({ retired: true }, call), { every, enabled: useIsTechnician() });
	const id = device?.id;
	return useMemo(() => {
		const isInScope = (one: { node: string; customer: string }): boolean => (id === undefined ? belongsTo(customer, one.customer) : one.node === id);
		return { ...all, data: all.data && { ...all.data, rows: all.data.rows.filter(isInScope), unplanned: all.data.unplanned.filter(isInScope) } };
	}, [all, customer, id]);
}

export type MissingUpdates = Omit<PatchCounts, "$typeName" | "$unknown">;

/** Counts the machines that miss security updates. For one device, it counts the updates. */
export function useMissingUpdates({ customer, device }: Scope): Polled<MissingUpdates> {
	const selector = device === undefined ? customerSelector(customer) : [device.id];
	return usePolled(
		["patches", "count", selector],
		async (call): Promise<MissingUpdates> => {
			const { patches } = await import("../api/patches");
			if (device === undefined) {
				return patches.count({ customer }, call);
			}

			const { machines, noAccess } = await patches.pending({ selector }, call);
			const missingSecurity = machines.reduce((n, m) => n + m.security + m.heldSecurity.length, 0);
			const unknown = machines.filter((m) => m.unknown !== "" || m.securityUnknown).length;
			return { machines: machines.length, missingSecurity, unknown, noAccess };
		},
		{ every: (counts) => (counts.machines > 500 ? 60_000 : 15_000), enabled: useIsTechnician() },
	);
}

export const failedJobDays = 7;
export const mostJobs = 500;

/** The jobs that wait for approval, and those that have failed lately. */
export function useJobsToAttend({ customer, device }: Scope, enabled = true): Polled<ListJobsResponse> {
	const question = { customer, device: device?.id ?? "", limit: mostJobs };
	const isTechnician = useIsTechnician();
	return usePolled(
		["jobs", "attention", question],
		async (call) => {
			const attentionSince = BigInt(Date.now() - failedJobDays * 86_400_000);
			return (await import("../api/jobs")).jobs.list({ ...question, attentionSince }, call);
		},
		{ every: 15_000, enabled: enabled && isTechnician },
	);
}

/** The proposed jobs of a customer that the technician has made or could approve. Unless all are asked for, only the open ones. */
export function useProposals({ customer, device }: Scope, all = false): Polled<Proposal[]> {
	const isTechnician = useIsTechnician();
	const list = usePolled(["jobs", "proposals", all], async (call) => (await import("../api/proposals")).proposals.list({ all }, call), { every: 15_000, enabled: isTechnician, keep: true });
	const name = device?.name;
	return useMemo(() => {
		const isInScope = (p: Proposal): boolean => (name === undefined ? belongsTo(customer, p.customer) : p.devices.includes(name));
		return { ...list, data: list.data?.proposals.filter(isInScope) };
	}, [list, customer, name]);
}
