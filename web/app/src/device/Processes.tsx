import { type ReactElement, useMemo } from "react";
import type { LiveFrame, LiveProcess } from "../gen/live_pb";
import { useNarrow } from "../lib/narrow";
import { figure, type Unit } from "../lib/units";
import { type Text, useText } from "../text";
import { word } from "../text/word";
import { Empty, Name } from "../ui/parts";
import { type Column, VirtualTable } from "../ui/VirtualTable";
import { topProcesses } from "./frames";

type Row = LiveProcess & { id: string };

function columnsOf(t: Text): Column<Row>[] {
	const text = (id: string, header: string, of: (p: Row) => string, width: string, hide?: "m" | "s"): Column<Row> => ({
		id,
		header,
		width,
		hide,
		value: (p) => of(p).toLowerCase(),
		cell: (p) => <Name>{of(p)}</Name>,
	});
	const number = (id: "pid" | "cpu" | "memory" | "threads" | "sockets" | "files", unit: Unit, hide?: "m" | "s"): Column<Row> => ({
		id,
		header: t.live.columns[id],
		width: "74px",
		hide,
		right: true,
		value: (p) => p[id] ?? -1,
		cell: (p) => figure(p[id], unit, t.common.decimal),
	});
	return [
		text("name", t.common.name, (p) => p.name, "minmax(90px, 2fr)"),
		number("pid", "number", "s"),
		text("user", t.live.columns.user, (p) => p.user, "minmax(60px, 1fr)", "s"),
		text("state", t.common.state, (p) => word(t.inventory.states, p.state), "minmax(0, 1fr)", "m"),
		number("cpu", "ratio"),
		number("memory", "bytes"),
		number("threads", "number", "m"),
		number("sockets", "number", "m"),
		number("files", "number", "m"),
	];
}

export function Processes({ frame, filter }: { frame: LiveFrame; filter: string }): ReactElement {
	const t = useText();
	const columns = useMemo(() => columnsOf(t), [t]);
	const rows = useMemo(() => frame.processes.map((p) => ({ ...p, id: String(p.pid) })), [frame]);
	const wanted = filter.trim().toLowerCase();
	return (
		<section className="card fill processes">
			<VirtualTable
				rows={rows}
				keep={(p) => `${p.name} ${p.user} ${p.pid}`.toLowerCase().includes(wanted)}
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
		</section>
	);
}
