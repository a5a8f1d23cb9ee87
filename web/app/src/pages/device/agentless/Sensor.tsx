import { type ReactElement, useState } from "react";
import type { Listed } from "../../../agentless/model";
import Charts from "../../../chart/Charts";
import { isIncidental, sensorPanels } from "../../../chart/panels";
import type { DeviceSummary } from "../../../gen/catalog_pb";
import type { Inventory, Sensor, Setting } from "../../../gen/inventory_pb";
import { useTask } from "../../../jobs/Act";
import { href, hrefWith } from "../../../lib/router";
import { figure } from "../../../lib/units";
import { useJobText } from "../../../text/jobs";
import { List } from "../../../ui/List";
import { More } from "../../../ui/More";
import { Badge, Button, Card, Name, Time } from "../../../ui/parts";
import { Select } from "../../../ui/Select";
import { Tile } from "../../../ui/Tile";
import { useText } from "../text";
import { type Line, Lines } from "./cards";
import { useMayAct } from "./Power";
import { byName, type DeviceReadings } from "./readings";

const unitOf = (sensor: Sensor | undefined, name: string): string => (sensor && Object.hasOwn(sensor.units, name) && sensor.units[name]) || "";

/** The last values by name. The controller keeps them also for a sensor that has fallen silent. */
const valuesOf = (summary: DeviceSummary | undefined): [string, number][] => Object.entries(summary?.readings?.values ?? {}).sort(([a], [b]) => byName(a, b));

interface Props {
	device: Listed;
	inventory: Inventory;
	summary: DeviceSummary | undefined;
}

export function SensorCondition({ device: d, inventory: i, summary, readings: r }: Props & { readings: DeviceReadings }): ReactElement {
	const t = useText();
	const w = t.sensor;
	const { decimal } = t.common;
	const { silentAfter = 0, availableFirmware = "", usual = {} } = i.sensor ?? {};
	const seen = Number(summary?.lastSeen ?? 0);
	const battery = summary?.readings?.battery ?? r.get("battery_ratio");
	const low = r.get("battery_low") === 1;
	const firmware = i.hardware?.firmware ?? "";
	const alike = (filter: Record<string, string>): string => hrefWith("devices", { class: "sensor", ...filter });
	const charts = href("devices", d.id, "charts");
	const line = ([name, value]: [string, number]): Line => {
		const withUnit = (n: number): string => `${figure(n, "value", decimal)}\u00a0${unitOf(i.sensor, name)}`.trim();
		const unusual = r.get("sensor_unusual", name) === 1;
		const range = Object.hasOwn(usual, name) ? usual[name] : undefined;
		return {
			name,
			detail: range && w.usually(figure(range.low, "value", decimal), withUnit(range.high)),
			tone: unusual ? "warn" : "",
			value: (
				<>
					{unusual && <Badge tone="warn">{w.unusual}</Badge>}
					<Name>{withUnit(value)}</Name>
				</>
			),
		};
	};
	const values = valuesOf(summary);
	return (
		<>
			<div className="tiles sensor-tiles">
				<Tile to={charts} what={t.agentless.lastSeen} big={seen > 0 ? <Time ms={seen} /> : "–"} more={seen === 0 ? w.neverHeard : silentAfter > 0 && w.silentAfter(figure(silentAfter, "seconds", decimal))} />
				<Tile
					to={charts}
					what={t.charts.panels.battery}
					big={<span className={low ? "is-bad" : ""}>{figure(battery, "ratio", decimal)}</span>}
					ratio={battery}
					tone={low ? "bad" : ""}
					more={low ? t.equipment.batteryLow : battery === undefined && t.equipment.notReported}
				/>
				<Tile
					to={alike({ by: "firmware", model: i.hardware?.model ?? "" })}
					what={t.agentless.details.firmware}
					big={<Name>{firmware || "–"}</Name>}
					more={firmware === "" ? t.equipment.notReported : availableFirmware !== "" && availableFirmware !== firmware && <Name>{w.available(availableFirmware)}</Name>}
				/>
				<Tile to={alike({ area: i.area })} what={t.agentless.details.area} big={<Name>{i.area || "–"}</Name>} more={i.area === "" && w.noArea} />
			</div>
			<div className="cards">
				{values.length > 0 ? (
					<Lines title={t.charts.panels.values} lines={values.map(line)} />
				) : (
					<Card title={t.charts.panels.values}>
						<p className="dim">{w.noValues}</p>
					</Card>
				)}
				<Settings device={d} settings={i.sensor?.settings.filter((s) => s.name !== "area" && (s.reported !== undefined || s.desired !== "")) ?? []} />
			</div>
		</>
	);
}

/** What was asked for beside what the sensor reports; differences come first. */
function Settings({ device: d, settings }: { device: Listed; settings: Setting[] }): ReactElement {
	const t = useText();
	const w = t.sensor;
	const jobs = useJobText();
	const [dialog, open] = useTask();
	const may = useMayAct(d) && d.agentless?.actions.includes("set");
	const send = (some: Setting[], complete: boolean): void =>
		open({ selector: [d.id], agentless: true, complete, form: { kind: "set", pairs: some.map((s) => ({ name: s.name, value: s.desired || (s.reported ?? "") })) } });
	const drifted = settings.filter((s) => s.drifted);
	const reported = (s: Setting): ReactElement => (
		<span className="bar">
			{s.reported === undefined ? <span className="dim">{t.equipment.notReported}</span> : <Name>{s.reported}</Name>}
			{s.drifted && <Badge tone="warn">{t.agentless.drift}</Badge>}
		</span>
	);
	return (
		<Card
			title={w.settings}
			actions={
				may &&
				drifted.length > 0 && (
					<Button slim look="main" onClick={() => send(drifted, true)}>
						{w.correct}
					</Button>
				)
			}
			flush
		>
			{settings.length === 0 ? (
				<p className="pad dim">{w.noSettings}</p>
			) : (
				<More rows={settings.toSorted((a, b) => Number(b.drifted) - Number(a.drifted) || Number(b.desired !== "") - Number(a.desired !== ""))} first={8}>
					{(rows) => (
						<List
							rows={rows}
							id={(s) => s.name}
							cells={[
								{ header: jobs.polled.setting, cell: (s) => <Name className="whole">{s.name}</Name> },
								{ header: w.desired, cell: (s) => <Name className="whole">{s.desired || "–"}</Name> },
								{ header: w.reported, cell: reported },
								...(may ? [{ header: jobs.actions, acts: true, cell: (s: Setting) => <Button slim look="plain" icon="pencil" aria-label={t.edit.title(s.name)} onClick={() => send([s], false)} /> }] : []),
							]}
						/>
					)}
				</More>
			)}
			{dialog}
		</Card>
	);
}

/** So many charts fit into one request. */
const mostCharts = 12;

export function SensorCharts({ device, inventory: { sensor }, summary, lastSeen, brief }: Props & { lastSeen: number; brief?: boolean }): ReactElement {
	const t = useText();
	const [first, setFirst] = useState(0);
	// What it measures comes before what it says of itself.
	const incidental = (name: string): boolean => isIncidental(name) || Boolean(sensor?.settings.some((s) => s.name === name));
	const names = [...new Set([...valuesOf(summary).map(([name]) => name), ...Object.keys(sensor?.units ?? {})])].sort((a, b) => Number(incidental(a)) - Number(incidental(b)));
	const parts = Array.from({ length: Math.ceil(names.length / mostCharts) }, (_, i): [string, string] => [String(i * mostCharts), `${names[i * mostCharts]} … ${names.slice(0, (i + 1) * mostCharts).at(-1)}`]);
	return (
		<div className="stack">
			{!brief && parts.length > 1 && <Select label={t.charts.panels.values} value={String(first)} set={(at) => setFirst(Number(at))} options={parts} />}
			<Charts machines={[device]} panels={sensorPanels(names.slice(first, first + mostCharts).map((name) => [name, unitOf(sensor, name)]))} {...{ lastSeen, brief }} />
		</div>
	);
}
