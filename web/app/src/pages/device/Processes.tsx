import { type ReactElement, useMemo } from "react";
import { useRunnable } from "../../api/jobs";
import type { LiveFrame, LiveProcess } from "../../gen/live_pb";
import { useTask } from "../../jobs/Act";
import { finder } from "../../lib/filter";
import { useNarrow } from "../../lib/narrow";
import { figure, type Unit } from "../../lib/units";
import { useJobText } from "../../text/jobs";
import { plain } from "../../text/said";
import { word } from "../../text/word";
import { Button, Empty, Name } from "../../ui/parts";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { topProcesses } from "./frames";
import { type Text, useText } from "./text";

type Row = LiveProcess & { id: string };

function columnsOf(t: Text): Column<Row>[] {
	const text = (id: string, header: string, of: (p: Row) => string, hide?: "m" | "s"): Column<Row> => ({
		id,
		header,
		hide,
		value: (p) => of(p).toLowerCase(),
		cell: (p) => <Name>{of(p)}</Name>,
	});
	const number = (id: "pid" | "cpu" | "memory" | "threads" | "sockets" | "files", unit: Unit, hide?: "m" | "s"): Column<Row> => ({
		id,
		header: t.live.columns[id],
		hide,
		right: true,
		value: (p) => p[id] ?? -1,
		cell: (p) => figure(p[id], unit, t.common.decimal),
	});
	return [
		text("name", t.common.name, (p) => p.name),
		number("pid", "number", "s"),
		text("user", t.live.columns.user, (p) => p.user, "s"),
		text("state", t.common.state, (p) => word(t.inventory.states, p.state), "m"),
		number("cpu", "ratio"),
		number("memory", "bytes"),
		number("threads", "number", "m"),
		number("sockets", "number", "m"),
		number("files", "number", "m"),
	];
}

export function Processes({ device, frame, filter }: { device: string; frame: LiveFrame; filter: string }): ReactElement {
	const t = useText();
	const w = useJobText();
	const [dialog, open] = useTask();
	const runnable = useRunnable()?.has(device);
	const columns = useMemo(() => {
		// The job's name says which process was meant, as rows move under the pointer.
		const title = (p: Row): string => w.endProcess(`${plain(p.name).slice(0, 15)} (${p.pid})`);
		const end = (p: Row): void => open({ selector: [device], form: { kind: "process", names: `${p.pid}:${p.name}`, name: title(p) }, complete: true });
		const cell = (p: Row) => <Button slim look="plain" icon="close" aria-label={title(p)} onClick={() => end(p)} />;
		return runnable ? [...columnsOf(t), { id: "end", header: "", cell }] : columnsOf(t);
	}, [t, w, device, runnable, open]);
	const rows = useMemo(() => frame.processes.map((p) => ({ ...p, id: String(p.pid) })), [frame]);
	const has = finder(filter);
	return (
		<section className="card fill processes">
			<VirtualTable
				rows={rows}
				keep={(p) => has(`${p.name} ${p.user} ${p.pid}`)}
				columns={columns}
				label={t.charts.panels.processes}
				narrow={useNarrow()}
				sorted={{ id: "cpu", desc: true }}
				linkless
				empty={<Empty icon="search" title={t.common.noMatch} />}
			/>
			<footer>
				{t.live.count(frame.processCount, frame.threadCount)} {rows.length < frame.processCount && rows.length >= topProcesses && t.live.top(topProcesses)}
			</footer>
			{dialog}
		</section>
	);
}
