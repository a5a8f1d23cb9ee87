import { type ReactElement, useMemo } from "react";
import type { MachinePatches, Patch, PendingPatches } from "../../gen/patch_pb";
import { distinctCustomers } from "../../lib/customer";
import { useText } from "../../text";
import { useSentences } from "../../text/sentences";
import { Badge, Empty, Name, Note, Time } from "../../ui/parts";
import type { Column } from "../../ui/VirtualTable";
import { Choice, type Row } from "./Choice";
import { page } from "./page";
import { useJobText } from "./text";

/** How many programs of a machine are outdated. A count that may be too low is never shown as a plain number. */
export function ProgramCount({ of: { programs } }: { of: MachinePatches }): ReactElement {
	const said = useSentences();
	if (programs === undefined) {
		return <span className="dim">–</span>;
	}
	if (programs.unknown !== "") {
		return <span title={said(programs.unknown)}>{programs.outdated > 0 ? `${programs.outdated}+` : "?"}</span>;
	}
	return <span className={programs.outdated > 0 ? "" : "dim"}>{programs.outdated}</span>;
}

type ProgramRow = Patch & Row;

const programWords = (p: ProgramRow): string => [p.name, p.program, p.available, p.devices].join("\n");

/** The outdated programs of Windows machines, one row for each new version. */
export function ByProgram({ pending }: { pending: PendingPatches }): ReactElement {
	const t = useText();
	const w = useJobText().patches;
	const said = useSentences();
	const rows = useMemo(() => {
		const labelByName = new Map(pending.machines.map((m) => [m.record?.name, m.record?.customer]));
		const customersOf = (p: Patch): string[] => distinctCustomers(p.devices.map((name) => labelByName.get(name) ?? ""));
		return pending.programs.map((p) => ({ ...p, id: `${p.name} ${p.available} ${p.pinned}`, customers: customersOf(p) }));
	}, [pending]);
	const columns: Column<ProgramRow>[] = useMemo(
		() => [
			{ id: "program", header: t.inventory.program, value: (p) => p.program, hide: "s", cell: (p) => <Name>{p.program}</Name> },
			{ id: "version", header: t.overview.version, hide: "m", cell: (p) => <Name>{`${p.installed.join(", ")} → ${p.available}`}</Name> },
			{ id: "pinned", header: t.common.state, hide: "s", cell: (p) => (p.pinned ? <Badge>{t.inventory.pinned}</Badge> : "–") },
			{ id: "count", header: t.offer.where, value: (p) => p.devices.length, right: true, cell: (p) => p.devices.length },
			{ id: "names", header: w.where, hide: "m", cell: (p) => <Name>{p.devices.slice(0, 30).join(", ") + (p.devices.length > 30 ? ", …" : "")}</Name> },
		],
		[t, w],
	);

	const windows = pending.machines.filter((m) => m.programs);
	const unknown = windows.filter((m) => m.programs?.unknown);
	const [example] = unknown;
	const oldest = Math.min(...windows.map((m) => Number(m.programs?.time) || Infinity));
	return (
		<>
			{example && (
				<Note tone="warn">
					{w.programsUnknown(unknown.length)} <Name className="whole">{`${example.record?.name}: ${said(example.programs?.unknown ?? "")}`}</Name>
				</Note>
			)}
			{oldest < Infinity && (
				<span className="dim small">
					{w.oldestCheck} <Time ms={oldest} />
				</span>
			)}
			<Choice
				rows={rows}
				columns={columns}
				sorted="count"
				label={w.tabs.programs}
				words={programWords}
				due={(p) => !p.pinned && !p.name.endsWith("…")} // a job cannot name an ID that winget has cut
				task={(chosen) => ({
					selector: [...new Set(chosen.flatMap((p) => p.devices))],
					form: { kind: "patch", programs: true, removeOldKernels: false, names: [...new Set(chosen.map((p) => p.name))].join(" ") },
				})}
				empty={<Empty icon={page.icon} title={windows.length === 0 ? w.noWindows : example ? w.noneKnown : w.noPrograms} />}
			/>
		</>
	);
}
