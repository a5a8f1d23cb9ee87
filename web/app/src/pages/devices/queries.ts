import { type CallOptions, Code, ConnectError } from "@connectrpc/connect";
import { useMemo } from "react";
import { type Listed, listedOf, unconfirmed } from "../../agentless/model";
import { api } from "../../api/clients";
import { type Polled, usePolled } from "../../api/polled";
import type { DeviceSummary, SearchRequest, SearchResponse } from "../../gen/catalog_pb";
import { among } from "../../search/query";
import { type Detail, details } from "./address";
import { allOf, inState } from "./expression";

/** An expression, and the only devices that it may find. */
export interface Question {
	where: string;
	ids: string[] | undefined;
}

export type Row = Listed & { summary?: DeviceSummary | undefined };

/** An answer without the controllers' part is a failure here, and not an empty list. */
async function search({ where, ids }: Question, more: Partial<Omit<SearchRequest, "$typeName">>, call: CallOptions): Promise<SearchResponse> {
	const answer = await api.search.search({ query: ids?.length === 0 ? "false" : where, selector: ids, ...more }, call);
	if (answer.noAgentless !== "") {
		throw new ConnectError(answer.noAgentless, Code.Unavailable);
	}
	return answer;
}

const rowsOf = ({ hits }: SearchResponse): Row[] => hits.flatMap(({ record, summary }) => (record ? { ...listedOf(record), summary } : []));

/** Rows whose last answer is old have no state. */
function useConfirmed<T extends { rows: Row[] }>(answer: Polled<T>): Polled<T> {
	return useMemo(() => (answer.data && answer.error !== undefined ? { ...answer, data: { ...answer.data, rows: answer.data.rows.map(unconfirmed) } } : answer), [answer]);
}

/** Up to this many sensors, or virtual machines, stand among the other devices. */
const few = 25;

/** How many devices of device sets match in each class, and the rows of the classes where those are few. */
export function useFew(q: Question, enabled: boolean): Polled<{ counts: Map<string, number>; rows: Row[]; apart: string[] }> {
	const ask = async (call: CallOptions) => {
		const { counts } = await search(q, { onlyMany: true, countBy: "class" }, call);
		const small = counts.filter((c) => c.count <= few).map((c) => c.value);
		const rows = small.length === 0 ? [] : rowsOf(await search({ ...q, where: allOf(q.where, among("class", small)) }, { onlyMany: true, recordsOnly: true, limit: 2 * few * small.length }, call));
		return { counts: new Map(counts.map((c) => [c.value, c.count])), rows, apart: counts.map((c) => c.value).filter((name) => !small.includes(name)) };
	};
	return useConfirmed(usePolled(["deviceSets", "few", q], ask, { every: 15_000, keep: true, enabled }));
}

/** The selector for what a question finds. It cannot have both an expression and IDs, so the node says which of those match. */
export function useSelector(q: Question, enabled: boolean): string[] | undefined {
	const ask = async (call: CallOptions) => rowsOf(await search(q, { recordsOnly: true, limit: q.ids?.length }, call)).map((d) => d.id);
	const { data } = usePolled(["deviceSets", "ids", q], ask, { every: 10_000, enabled: enabled && q.ids !== undefined });
	return q.ids === undefined ? [q.where] : data;
}

export const pageSize = 200;

export function usePage(q: Question, offset: number, enabled: boolean): Polled<{ rows: Row[]; total: number; undecided: number }> {
	const ask = async (call: CallOptions) => {
		const answer = await search(q, { offset, limit: pageSize }, call);
		return { rows: rowsOf(answer), total: answer.total + answer.revoked, undecided: answer.undecided };
	};
	return useConfirmed(usePolled(["deviceSets", "page", q, offset], ask, { every: 10_000, keep: true, enabled }));
}

/** The devices that have one value of a field, which is its id. */
export interface Group {
	id: string;
	count: number;
	offline: number;
	unknown: number;
}

export function useGroups(q: Question, by: Detail | undefined): Polled<{ groups: Group[]; total: number }> {
	const ask = async (call: CallOptions) => {
		const count = async (state?: string): Promise<Map<string, number>> => {
			const { counts } = await search({ ...q, where: allOf(q.where, state && inState(state)) }, { countBy: by && details[by] }, call);
			// An unknown value and an empty one are one group.
			return counts.reduce((sums, c) => sums.set(c.value, (sums.get(c.value) ?? 0) + c.count), new Map<string, number>());
		};
		const [all, offline, unknown] = await Promise.all([count(), count("offline"), count("unknown")]);
		const groups = [...all].map(([id, count]) => ({ id, count, offline: offline.get(id) ?? 0, unknown: unknown.get(id) ?? 0 }));
		return { groups, total: groups.reduce((n, g) => n + g.count, 0) };
	};
	return usePolled(["deviceSets", "groups", q, by], ask, { every: 15_000, enabled: by !== undefined });
}
