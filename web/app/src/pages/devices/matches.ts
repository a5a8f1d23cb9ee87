import { useDeferredValue, useMemo } from "react";
import type { Listed } from "../../agentless/model";
import { isFiring, nodesOf } from "../../alerts/state";
import { api } from "../../api/clients";
import { useCustomerNames } from "../../api/customers";
import { problemOf } from "../../api/fault";
import { useAlerts, useIsTechnician, useSavedSearches } from "../../api/fleet";
import { usePolled } from "../../api/polled";
import { customerCode } from "../../lib/customer";
import { Haystack } from "../../lib/filter";
import { useSettled } from "../../lib/settled";
import { stateOf, stateWord } from "../../lib/state";
import { isExpression } from "../../search/query";
import { pastLimit, usageNames } from "../../search/usage";
import { roleWord, type Text, useText } from "../../text";
import { detailNames, type Filters } from "./address";

const wordsOf = (d: Listed, customerName: string, t: Text): string =>
	[
		d.name,
		d.role,
		roleWord(d.role, t),
		d.os,
		d.site,
		d.customer,
		customerName,
		d.ownership,
		d.owner,
		stateOf(d).replace("-", " "),
		stateWord(d, t),
		d.asleep ? "asleep" : "",
		d.path?.kind ?? "",
		d.path?.via ?? "",
		d.id,
		d.agentless?.class ?? "",
		d.agentless?.kind ?? "",
		d.agentless?.target ?? "",
		...d.addresses,
		...d.tags.map((t) => `tag:${t}`),
	].join("\n");

export interface Matches {
	/** It leaves the class to its caller. */
	keep: (d: Listed) => boolean;
	/** The only devices that the filters by alerts and usage let pass. */
	ids?: string[] | undefined;
	/** An alert has more devices than it names. */
	cut?: boolean | undefined;
	/** An answer is missing, so that no rows does not mean no match. */
	open: boolean;
	error: unknown;
	/** How many machines have not reported what the expression asks about. */
	undecided: number;
	/** Words could be looked for in the records only. */
	recordsOnly: boolean;
}

/** Which devices pass the filters. */
export function useMatches(filters: Filters): Matches {
	const { q = "", state, site, customer, source, alerts: alert, usage: wanted } = filters;
	// Only the node knows these, and only for the lists of a class.
	const detailed = detailNames.some((name) => name !== "source" && filters[name] !== undefined);
	const found = useFound(q.trim());
	const alerts = useAlerts();
	const listed = useMemo(() => (alert === undefined ? undefined : alerts.data?.alerts.filter((a) => (alert === "firing" ? isFiring(a) : a.id === alert))), [alert, alerts.data]);
	const usage = usageNames.find((u) => u === wanted);
	const expressions = usage === undefined ? [] : [pastLimit(usage)];
	const past = usePolled(
		["usage", expressions],
		async (call) => new Set((await api.query.query({ expressions, limit: 100_000 }, call)).results[0]?.series.map((s) => s.labels.node ?? "")),
		{ every: 30_000, enabled: usage !== undefined },
	);
	const [keep, ids] = useMemo(() => {
		const alerting = new Set(listed?.flatMap(nodesOf));
		const passes = (id: string): boolean => (alert === undefined || alerting.has(id)) && (usage === undefined || past.data?.has(id) === true);
		const ids = alert === undefined && usage === undefined ? undefined : [...(alert === undefined ? (past.data ?? []) : alerting)].filter(passes);
		const keep = (d: Listed): boolean =>
			!detailed &&
			(state === undefined || stateOf(d) === state) &&
			(site === undefined || d.site === site) &&
			(customer === undefined || customerCode(d.customer) === customerCode(customer)) &&
			(source === undefined || d.agentless?.source === source) &&
			passes(d.id) &&
			found.keep(d);
		return [keep, ids] as const;
	}, [detailed, source, state, site, customer, alert, listed, usage, past.data, found.keep]);
	return {
		...found,
		keep,
		ids,
		cut: listed?.some((a) => a.moreMachines > 0),
		open: found.open || (usage !== undefined && past.data === undefined) || (alert !== undefined && listed === undefined),
		error: found.error ?? past.error ?? (alert === undefined ? undefined : alerts.error),
	};
}

/** Words filter the rows at once, and the node adds what it finds in inventories. Expressions and saved searches are the node's alone. */
function useFound(text: string): Matches {
	const typed = useDeferredValue(text);
	const query = useSettled(text);
	const technician = useIsTechnician();
	const saved = useSavedSearches().data;
	const exact = isExpression(typed) || (saved?.some((s) => s.name === typed || s.query === typed) ?? false);
	const answer = usePolled(
		["search", query],
		async (call) => {
			const { hits, undecided, noInventory } = await api.search.search({ query, recordsOnly: true, withoutMany: true }, call);
			return { ids: new Set(hits.map((h) => h.record?.id)), undecided, noInventory };
		},
		{ every: 15_000, enabled: query !== "" && query === typed && (exact || technician) },
	);
	// The node may take for a faulty expression what looks like words here.
	const refused = exact || problemOf(answer.error).kind === "invalid";
	const ids = answer.data?.ids;
	const t = useText();
	const nameOf = useCustomerNames();
	const words = useMemo(() => new Haystack<Listed>((d) => wordsOf(d, nameOf(d.customer), t)), [nameOf, t]);
	const keep = useMemo(() => {
		const match = words.matcher(typed);
		const notExcluded = words.matcher(typed.replace(/(^|\s)[^-\s]\S*/g, ""));
		return (d: Listed): boolean => (exact ? ids?.has(d.id) === true : match(d) || (ids?.has(d.id) === true && notExcluded(d)));
	}, [words, typed, exact, ids]);
	return {
		keep,
		open: exact && ids === undefined,
		error: refused ? answer.error : undefined,
		undecided: answer.data?.undecided ?? 0,
		recordsOnly: !refused && (answer.error !== undefined || Boolean(answer.data?.noInventory)),
	};
}
