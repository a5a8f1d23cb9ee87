import { type ReactElement, useMemo, useState } from "react";
import type { VulnerabilityFinding, VulnerabilityReport } from "../../gen/vulnerability_pb";
import { Haystack } from "../../lib/filter";
import { useNarrow } from "../../lib/narrow";
import { useText } from "../../text";
import { word } from "../../text/word";
import { Badge, Button, Empty, Name } from "../../ui/parts";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { FindingDialog, type FindingRow } from "./FindingDialog";
import { page } from "./page";
import { useJobText } from "./text";

function rowsOf(report: VulnerabilityReport): FindingRow[] {
	const keyOf = (f: VulnerabilityFinding): string => [f.cve, f.source, f.installed, f.state, f.machines[0]].join(" ");
	return report.findings.map((f, position) => ({ ...f, id: keyOf(f), rank: -position, affected: f.machines.flatMap((at) => report.machines[at] ?? []) }));
}

/** One row for each vulnerability in each installed version. words is what the person has typed into the filter. */
export function FindingTable({ report, words }: { report: VulnerabilityReport; words: string }): ReactElement {
	const t = useText();
	const { patches, vulnerabilities: w } = useJobText();
	const narrow = useNarrow();
	const [shown, show] = useState<FindingRow>();
	const rows = useMemo(() => rowsOf(report), [report]);
	const haystack = useMemo(() => new Haystack<FindingRow>((f) => [f.cve, f.advisories, f.source, f.packages, word(w.states, f.state), f.affected.map((m) => m.device)].join("\n")), [w]);
	const keep = useMemo(() => haystack.matcher(words), [haystack, words]);

	const columns: Column<FindingRow>[] = useMemo(
		() => [
			{
				id: "cve",
				header: w.vulnerability,
				value: (f) => f.rank,
				cell: (f) => (
					<span className="tags">
						<Button look="plain" slim onClick={() => show(f)}>
							{f.cve}
						</Button>
						{f.exploited && <Badge tone="bad">{w.exploited}</Badge>}
						{narrow === "s" && f.state !== "fixable" && <Badge>{word(w.states, f.state)}</Badge>}
					</span>
				),
			},
			{ id: "urgency", header: patches.urgency, hide: "s", cell: (f) => word(patches.urgencies, f.urgency) || "?" },
			{ id: "source", header: w.source, value: (f) => f.source, cell: (f) => <Name>{f.source}</Name> },
			{ id: "version", header: t.overview.version, hide: "m", cell: (f) => <Name>{f.fixed === "" ? f.installed : `${f.installed} → ${f.fixed}`}</Name> },
			{ id: "state", header: t.common.state, value: (f) => f.state, hide: "s", cell: (f) => word(w.states, f.state) },
			{ id: "count", header: w.byMachine, value: (f) => f.affected.length, right: true, cell: (f) => f.affected.length },
		],
		[t, patches, w, narrow],
	);

	const isCertain = report.machines.length > 0 && report.machines.every((m) => m.unknown === "");
	const nothing = report.cveUnlisted ? w.unlisted : isCertain ? w.noneOpen : w.noneKnown;
	return (
		<>
			<VirtualTable
				rows={rows}
				keep={keep}
				columns={columns}
				label={patches.tabs.vulnerabilities}
				narrow={narrow}
				sorted={{ id: "cve", desc: true }}
				empty={rows.length === 0 ? <Empty icon={page.icon} title={nothing} /> : <Empty icon="search" title={t.common.noMatch} />}
			/>
			{shown && <FindingDialog finding={shown} close={() => show(undefined)} />}
		</>
	);
}
