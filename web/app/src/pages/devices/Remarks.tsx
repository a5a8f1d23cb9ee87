import type { ReactElement } from "react";
import { problemOf } from "../../api/fault";
import { usageNames } from "../../search/usage";
import { Chip } from "../../ui/Chip";
import { Wrong } from "../../ui/parts";
import { detailNames, type Filters } from "./address";
import type { Matches } from "./matches";
import { useText } from "./text";

/** What narrows the list besides the search box, and what the search could not decide. */
export function Remarks({ filters, set, matches }: { filters: Filters; set: (f: Filters) => void; matches: Matches }): ReactElement {
	const t = useText();
	const usage = usageNames.find((u) => u === filters.usage);
	const group = (by: "site" | "customer"): string | undefined => (filters[by] === "" ? t.fleet.without[by] : filters[by] && `${t.common[by]}: ${filters[by]}`);
	const chips = Object.entries({
		site: group("site"),
		customer: group("customer"),
		...Object.fromEntries(detailNames.map((name) => [name, filters[name] !== undefined && `${t.agentless.details[name]}: ${filters[name] || t.deviceSets.none}`])),
		alerts: filters.alerts && (filters.alerts === "firing" ? t.fleet.alerting : t.search.ofAlert),
		usage: usage && t.fleet.usages[usage].limit,
	}).flatMap(([key, label]) => (label ? [[key, label] as const] : []));
	const problem = matches.error === undefined ? undefined : problemOf(matches.error);
	return (
		<>
			{chips.length > 0 && (
				<div className="bar">
					{chips.map(([key, label]) => (
						<Chip key={key} label={label} clear={() => set({ ...filters, [key]: undefined })} />
					))}
				</div>
			)}
			{problem && (
				<div className="search-error" role="status">
					<Wrong tone="warn" problem={problem} />
				</div>
			)}
			{matches.undecided > 0 && <p className="dim small">{t.search.undecided(matches.undecided)}</p>}
			{matches.recordsOnly && <p className="dim small">{t.search.recordsOnly}</p>}
		</>
	);
}
