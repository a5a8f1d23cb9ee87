import type { ReactElement, ReactNode } from "react";
import type { Inventory, Supply } from "../../../gen/inventory_pb";
import { useLanguage } from "../../../lib/settings";
import { dayOf } from "../../../lib/time";
import { figure, type Unit } from "../../../lib/units";
import { word } from "../../../text/word";
import { Meter } from "../../../ui/Meter";
import { More } from "../../../ui/More";
import { Badge, Card, Name, type Tone } from "../../../ui/parts";
import { useText } from "../text";
import { levelOf, toneOfHealth } from "./figures";
import type { DeviceReadings, ofDevice } from "./readings";

export interface Line {
	name: string;
	/** Below the name. */
	detail?: string;
	value: ReactNode;
	ratio?: number | undefined;
	tone?: Tone;
	/** Of a printer's ink. */
	colour?: string;
}

const urgency = (line: Line): number => ["warn", "bad"].indexOf(line.tone ?? "");

/** Things with a value each, those that need attention first. Without any there is no card. */
export function Lines({ title, lines }: { title: string; lines: Line[] }): ReactElement | null {
	return lines.length === 0 ? null : (
		<Card title={title} flush>
			<More rows={lines.toSorted((a, b) => urgency(b) - urgency(a))} first={8}>
				{(shown) => (
					<ul className="levels">
						{shown.map((line, i) => (
							<li key={i} data-colour={line.colour}>
								<div>
									<Name className="whole">{line.name}</Name>
									{line.detail && (
										<div className="dim small">
											<Name className="whole">{line.detail}</Name>
										</div>
									)}
								</div>
								<span className="bar num">{line.value}</span>
								{line.ratio !== undefined && <Meter ratio={line.ratio} tone={line.tone} />}
							</li>
						))}
					</ul>
				)}
			</More>
		</Card>
	);
}

const phases = ["resolve", "connect", "tls", "wait", "transfer"];

/** A card for each kind of thing that the device reports. */
export function ThingCards({ inventory: i, readings: r }: { inventory: Inventory; readings: DeviceReadings }): ReactElement {
	const t = useText();
	const w = t.equipment;
	const language = useLanguage();
	const { decimal } = t.common;
	const { supplies = [], components = [], faults = [] } = i.equipment ?? {};
	const plain = (metric: keyof typeof ofDevice, unit: Unit): Line[] => r.all(metric).map(([name, value]) => ({ name, value: figure(value, unit, decimal) }));
	const gauges = (metric: keyof typeof ofDevice): Line[] => r.all(metric).map(([name, ratio]) => ({ name, ratio, value: figure(ratio, "ratio", decimal) }));
	const rated = (name: string, detail: string, health: string): Line => {
		const tone = toneOfHealth(health);
		return { name, detail, tone, value: <Badge tone={tone}>{tone === "" ? t.state.unknown : word(w.healths, health)}</Badge> };
	};
	const supply = (s: Supply): Line => {
		const { text, warning, tone } = levelOf(s, t);
		const value = (
			<>
				{warning && <Badge tone={tone}>{warning}</Badge>}
				<span className={s.remaining === undefined ? "dim small" : ""}>{text}</span>
			</>
		);
		return { name: s.name, ratio: s.remaining, colour: s.colour, tone, value };
	};
	const sizes = new Map(i.filesystems.map((f) => [f.mount, figure(f.sizeBytes, "bytes", decimal)]));
	const timed = r.all("probe_phase_seconds").sort(([a], [b]) => phases.indexOf(a) - phases.indexOf(b));
	const total = timed.reduce((sum, [, seconds]) => sum + seconds, 0);
	const outputs = gauges("output_load_ratio");
	return (
		<>
			<Lines title={w.faults} lines={faults.map((f) => ({ name: w.fault(f), value: "" }))} />
			<Lines title={w.supplies} lines={supplies.map(supply)} />
			<Lines title={t.charts.panels.output} lines={outputs.length > 1 ? outputs.map((l) => ({ ...l, name: w.line(l.name) })) : []} />
			<Lines
				title={t.inventory.sections.disks}
				lines={i.disks.map((d) => rated(d.name, [d.model, d.sizeBytes > 0n && figure(d.sizeBytes, "bytes", decimal), d.healthDetail].filter(Boolean).join(" · "), d.health))}
			/>
			<Lines title={t.inventory.sections.arrays} lines={r.all("array_degraded").map(([name, degraded]) => rated(name, "", degraded ? "failed" : "ok"))} />
			<Lines title={w.volumes} lines={gauges("disk_used_ratio").sort((a, b) => (b.ratio ?? 0) - (a.ratio ?? 0)).map((l) => ({ ...l, detail: sizes.get(l.name) }))} />
			<Lines title={w.components} lines={components.map((c) => rated(c.name, [word(w.kinds, c.kind), c.detail].filter(Boolean).join(" · "), c.health))} />
			<Lines title={t.charts.panels.sensors} lines={plain("sensor_celsius", "celsius")} />
			<Lines title={t.charts.panels.fans} lines={plain("fan_rpm", "number")} />
			<Lines
				title={t.charts.panels.phases}
				lines={timed.map(([phase, seconds]) => ({ name: word(t.charts.phases, phase), value: figure(seconds, "seconds", decimal), ratio: seconds / (total || 1), tone: "" }))}
			/>
			<Lines
				title={t.inventory.sections.certificates}
				lines={i.certificates.map((c) => ({ name: c.subject || c.path, detail: c.subject && c.path, value: w.until(dayOf(Number(c.notAfter), language)) }))}
			/>
			<Lines title={t.charts.panels.values} lines={i.sensor ? [] : plain("sensor_value", "number")} />
		</>
	);
}
