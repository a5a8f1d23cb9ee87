import { type KeyboardEvent, type ReactElement, useMemo, useState } from "react";
import type { Listed } from "../../../agentless/model";
import Charts from "../../../chart/Charts";
import { portPanels } from "../../../chart/panels";
import type { Equipment } from "../../../gen/inventory_pb";
import { Haystack } from "../../../lib/filter";
import { useNarrow } from "../../../lib/narrow";
import { figure } from "../../../lib/units";
import { plain } from "../../../text/said";
import { Answer } from "../../../ui/Answer";
import { Facts } from "../../../ui/Facts";
import { Badge, Button, Card, Name, Note, Search, type Tone } from "../../../ui/parts";
import { type Column, VirtualTable } from "../../../ui/VirtualTable";
import { type Text, useText } from "../text";
import { blocksOf, lookOf, mostSockets, type PortRow, portRows, socketLabel } from "./ports";
import { type Moment, useReadings } from "./queries";
import { ofPorts } from "./readings";

const words = new Haystack<PortRow>(({ port, neighbours, poe }) => [port.name, port.description, port.state, neighbours, port.uplink && "uplink", poe && "poe", ...port.learnt].filter(Boolean).join("\n"));
const tones: Record<ReturnType<typeof lookOf>, Tone> = { up: "ok", errors: "warn", broken: "bad", down: "", disabled: "", unknown: "warn" };
const speedOf = ({ port }: PortRow, t: Text): string => figure(port.speed > 0n && port.state === "up" ? Number(port.speed) / 8 : undefined, "bits", t.common.decimal);

/** A device's ports, as its front panel and as a table, and the charts of the chosen one. */
export function PortsView({ device, equipment, moment }: { device: Listed; equipment: Equipment; moment: Moment }): ReactElement {
	const t = useText();
	const w = t.ports;
	const readings = useReadings(ofPorts, moment, equipment.ports.length > 500 ? 60_000 : 10_000);
	const rows = useMemo(() => portRows(equipment, readings.data), [equipment, readings.data]);
	const [name, choose] = useState<string>();
	const [filter, setFilter] = useState("");
	const keep = useMemo(() => words.matcher(filter), [filter]);
	const chosen = rows.find((r) => r.port.name === name);
	const sockets = rows.filter((r) => r.port.physical);
	return (
		<>
			{readings.error !== undefined && <Answer of={readings}>{() => null}</Answer>}
			{Boolean(readings.data?.cut) && <Note tone="warn">{t.equipment.notShown(readings.data?.cut ?? 0)}</Note>}
			{sockets.length > 0 && <FrontPanel sockets={sockets} chosen={chosen} choose={choose} />}
			{chosen && <ChosenPort key={chosen.port.name} device={device} row={chosen} moment={moment} close={() => choose(undefined)} />}
			<Card title={w.title} actions={<Search value={filter} set={setFilter} label={w.filter} />} className="ports" flush>
				<VirtualTable
					rows={rows}
					keep={keep}
					columns={useColumns(choose)}
					label={w.title}
					narrow={useNarrow()}
					sorted={{ id: "name", desc: false }}
					empty={<p className="pad dim">{t.common.noMatch}</p>}
					linkless
				/>
			</Card>
		</>
	);
}

const steps: Record<string, number> = { ArrowRight: 2, ArrowLeft: -2, ArrowDown: 1, ArrowUp: -1 };

/** It is one stop of the Tab key, and arrows go from socket to socket. */
function FrontPanel({ sockets, chosen, choose }: { sockets: PortRow[]; chosen: PortRow | undefined; choose: (name: string) => void }): ReactElement {
	const t = useText();
	const w = t.ports;
	const shown = sockets.slice(0, mostSockets);
	const stop = chosen && shown.includes(chosen) ? chosen : shown[0];
	const move = (e: KeyboardEvent<HTMLElement>): void => {
		const step = steps[e.key];
		if (step !== undefined) {
			e.preventDefault();
			const all = [...e.currentTarget.querySelectorAll("button")];
			all[all.findIndex((b) => b === e.target) + step]?.focus();
		}
	};
	const looks = new Set(shown.map(lookOf));
	return (
		<Card title={w.panel} actions={<span className="dim small">{w.choose}</span>}>
			<div className="front-panel" role="toolbar" aria-label={w.panel} onKeyDown={move}>
				{blocksOf(shown).map((block) => (
					<div key={block[0]?.id} className="sockets">
						{block.map((row) => {
							const label = [plain(row.port.name), w.looks[lookOf(row)], row.port.uplink && w.uplink, row.poe && "PoE"].filter(Boolean).join(", ");
							return (
								<button
									key={row.id}
									type="button"
									className={`socket ${lookOf(row)} ${row.port.uplink ? "uplink" : ""} ${row.poe ? "poe" : ""}`}
									aria-label={label}
									title={label}
									aria-pressed={row === chosen}
									tabIndex={row === stop ? 0 : -1}
									onClick={() => choose(row.port.name)}
								>
									{socketLabel(row.port.name)}
								</button>
							);
						})}
					</div>
				))}
			</div>
			<ul className="socket-key small dim">
				{[
					...Object.entries(w.looks).filter(([look]) => (looks as Set<string>).has(look)),
					...(shown.some((r) => r.port.uplink) ? [["down uplink", w.uplink]] : []),
					...(shown.some((r) => r.poe) ? [["down poe", w.poe]] : []),
				].map(([look, meaning]) => (
					<li key={look}>
						<span className={`socket ${look}`} />
						{meaning}
					</li>
				))}
				{sockets.length > shown.length && <li>{w.firstOnly(shown.length, sockets.length)}</li>}
			</ul>
		</Card>
	);
}

// It may open far above the row that was chosen.
const reveal = (e: HTMLElement | null): void => e?.scrollIntoView({ block: "nearest" });

function ChosenPort({ device, row, moment, close }: { device: Listed; row: PortRow; moment: Moment; close: () => void }): ReactElement {
	const t = useText();
	const w = t.ports;
	const { port } = row;
	return (
		<>
			<div ref={reveal}>
				<Card title={<Name>{w.port(port.name)}</Name>} actions={<Button slim look="plain" icon="close" aria-label={t.common.close} onClick={close} />}>
					<Facts
						list={[
							[t.common.state, <PortState row={row} />],
							[t.equipment.description, port.description],
							[w.speed, port.state === "up" && speedOf(row, t)],
							[w.neighbour, row.neighbours],
							[w.learnt, port.learnt.slice(0, 8).join(", ") + (port.learnt.length > 8 ? ` ${t.edit.more(port.learnt.length - 8)}` : "")],
						]}
					/>
				</Card>
			</div>
			<Charts machines={[device]} panels={portPanels(port.name)} lastSeen={Number(moment.at)} brief />
		</>
	);
}

function PortState({ row }: { row: PortRow }): ReactElement {
	const w = useText().ports;
	return (
		<span className="tags">
			<Badge tone={tones[lookOf(row)]}>{w.looks[lookOf(row)]}</Badge>
			{row.port.uplink && lookOf(row) !== "broken" && <Badge tone="accent">{w.uplink}</Badge>}
			{row.poe && <Badge>PoE</Badge>}
		</span>
	);
}

function useColumns(choose: (name: string) => void): Column<PortRow>[] {
	const t = useText();
	return useMemo((): Column<PortRow>[] => {
		const w = t.ports;
		const amount = (id: "received" | "sent" | "errors", header: string, unit: "bits" | "number", hide?: "m" | "s"): Column<PortRow> => ({
			id,
			header,
			value: (r) => r[id] ?? -1,
			right: true,
			hide,
			cell: (r) => <span className={id === "errors" && r.errors ? "attention" : ""}>{figure(r[id], unit, t.common.decimal)}</span>,
		});
		return [
			{
				id: "name",
				header: t.inventory.port,
				value: (r) => r.index,
				cell: ({ port }) => (
					<button type="button" className="as-link" onClick={() => choose(port.name)}>
						<Name>{port.name}</Name>
					</button>
				),
			},
			{ id: "state", header: t.common.state, value: lookOf, cell: (r) => <PortState row={r} /> },
			{ id: "speed", header: w.speed, value: (r) => Number(r.port.speed), right: true, hide: "m", cell: (r) => speedOf(r, t) },
			amount("received", t.network.received, "bits"),
			amount("sent", t.network.sent, "bits", "s"),
			amount("errors", w.errors, "number", "s"),
			{ id: "neighbour", header: w.neighbour, value: (r) => r.neighbours, hide: "m", cell: (r) => <Name>{r.neighbours}</Name> },
			{ id: "description", header: t.equipment.description, hide: "m", cell: (r) => <Name className="dim">{r.port.description}</Name> },
		];
	}, [t, choose]);
}
