import { type ReactElement, useId, useMemo } from "react";
import { useListedWith, useDeviceSetSources } from "../api/agentless";
import { api } from "../api/clients";
import { problemOf } from "../api/fault";
import { useSavedSearches } from "../api/fleet";
import { usePolled } from "../api/polled";
import { finder } from "../lib/filter";
import { useSettled } from "../lib/settled";
import { useText } from "../text";
import { errorLine } from "../text/error";
import { TextField } from "../ui/parts";
import { selectorOf } from "./query";

/** A field for a set of machines, which says whom it selects. Unless it is required, empty is all. */
export function SelectorField({ value, set, required }: { value: string; set: (v: string) => void; required?: boolean }): ReactElement {
	const t = useText();
	const list = useId();
	const typed = useSettled(value);
	const devices = useListedWith([], /^[\w.-]+$/.test(typed) ? typed : "");
	const sources = useDeviceSetSources().data;
	const saved = useSavedSearches().data;
	const known = useMemo(() => {
		const members = [...(sources ?? []).map((s) => ({ ...s, tags: [] })), ...devices.filter((d) => !d.revoked)];
		const groups = members.flatMap((d) => [d.site && `site:${d.site}`, d.customer && `customer:${d.customer}`, ...d.tags.map((tag) => `tag:${tag}`)]);
		return [...new Set([...(saved ?? []).map((s) => s.name), ...groups.filter(Boolean).sort(), ...members.map((d) => d.name)])];
	}, [devices, sources, saved]);
	const selector = selectorOf(typed);
	const { data, error } = usePolled(["selector", selector], (call) => api.search.search({ selector, limit: 5, recordsOnly: true }, call), {
		every: 60_000,
		enabled: selector.length > 0,
	});
	const names = data?.hits.map((h) => h.record?.name).concat(data.total > data.hits.length ? "…" : []).join(", ");
	const selected = data && [t.devices.shown(data.total, data.total), names].filter(Boolean).join(": ");
	return (
		<>
			<TextField
				label={t.devices.label}
				note={error !== undefined ? errorLine(problemOf(error), t) : (selected ?? t.search.selectorNote)}
				placeholder={required ? undefined : t.devices.all}
				{...{ value, set, list, required }}
			/>
			<datalist id={list}>
				{known
					.filter(finder(value))
					.slice(0, 50)
					.map((k) => (
						<option key={k} value={k} />
					))}
			</datalist>
		</>
	);
}
