import { isAgentless } from "../agentless/model";
import type { QueryResponse } from "../gen/query_pb";
import type { Unit } from "../lib/units";
import type { Text } from "../text";
import { word } from "../text/word";
import { lengths, type Period, shortest, showsPeaks } from "./period";

/** One chart, and the series (without "warren_") that it draws. */
export interface Panel {
	name: keyof Text["charts"]["panels"];
	unit: Unit;
	metrics: (keyof Text["charts"]["metrics"])[];
	/** How a comparison makes one line of a machine's metrics: the first alone, unless they add up. */
	adds?: boolean;
	/** The label that tells a device's lines apart, unless that is "mount". A comparison shows the highest of them, or the lowest. */
	by?: string;
	/** A matcher that narrows the series. */
	only?: string;
	/** Its low values are the ones that a long period must not hide. */
	low?: boolean;
	/** In place of the title of its name. */
	title?: string;
}

export const panels: Panel[] = [
	{ name: "cpu", unit: "ratio", metrics: ["cpu_used_ratio", "cpu_iowait_ratio"] },
	{ name: "memory", unit: "ratio", metrics: ["memory_used_ratio"] },
	{ name: "space", unit: "ratio", metrics: ["disk_used_ratio"] },
	{ name: "load", unit: "number", metrics: ["load1", "cpu_cores"] },
	{ name: "network", unit: "rate", metrics: ["network_received_bytes_per_second", "network_sent_bytes_per_second"], adds: true },
	{ name: "disk", unit: "rate", metrics: ["disk_read_bytes_per_second", "disk_written_bytes_per_second"], adds: true },
	{ name: "processes", unit: "number", metrics: ["processes"] },
	{ name: "connections", unit: "number", metrics: ["tcp_connections"] },
	{ name: "swap", unit: "bytes", metrics: ["swap_used_bytes"] },
	{ name: "temperature", unit: "celsius", metrics: ["temperature_celsius"] },
];

/** What devices without an agent report besides. */
export const polledPanels: Panel[] = [
	{ name: "availability", unit: "ratio", metrics: ["agentless_up"], low: true },
	{ name: "response", unit: "seconds", metrics: ["probe_seconds"] },
	{ name: "phases", unit: "seconds", metrics: ["probe_phase_seconds"], by: "phase" },
	{ name: "loss", unit: "ratio", metrics: ["probe_loss_ratio"] },
	{ name: "supplies", unit: "ratio", metrics: ["supply_remaining_ratio"], by: "supply", low: true },
	{ name: "battery", unit: "ratio", metrics: ["battery_ratio"], low: true },
	{ name: "output", unit: "ratio", metrics: ["output_load_ratio"], by: "line" },
	{ name: "power", unit: "watts", metrics: ["power_watts", "poe_watts"] },
	{ name: "sensors", unit: "celsius", metrics: ["sensor_celsius"], by: "sensor" },
	{ name: "fans", unit: "number", metrics: ["fan_rpm"], by: "fan" },
	{ name: "values", unit: "number", metrics: ["sensor_value"], by: "name" },
];

/** The charts that these devices can have readings for. */
export function panelsFor(machines: Machine[]): Panel[] {
	// The phases and the values of several devices have no common unit.
	const polled = machines.some(isAgentless) ? polledPanels.filter((p) => machines.length === 1 || !["phases", "values"].includes(p.name)) : [];
	return machines.every(isAgentless) ? [...polled, ...named("cpu", "memory", "space", "network", "disk")] : [...panels, ...polled];
}

/** The value is a device's own word, in which the node must not find "$step". */
const matcher = (label: string, value: string): string => `${label}=${JSON.stringify(value).replaceAll("$", "\\x24")}`;

const named = (...names: Panel["name"][]): Panel[] => [...panels, ...polledPanels].filter((p) => names.includes(p.name));

export const vmPanels = named("cpu", "memory", "network", "disk", "availability");

/** A chart for each of these values of a sensor, since their units differ. */
export const valuePanels = (values: [name: string, unit: string][]): Panel[] =>
	values.map(([name, unit]) => ({ name: "values", unit: "value", metrics: ["sensor_value"], only: matcher("name", name), title: unit === "" ? name : `${name} (${unit})` }));

export const sensorPanels = (values: [name: string, unit: string][]): Panel[] => [...valuePanels(values), ...named("battery", "availability")];

/** Whether a sensor's value is about the sensor itself, and not about what it measures. */
export const isIncidental = (name: string): boolean => /^(battery|linkquality|rssi)/i.test(name);

/** The charts of one port. */
export function portPanels(port: string): Panel[] {
	const only = matcher("interface", port);
	return [
		{ name: "traffic", unit: "bits", metrics: ["interface_received_bytes_per_second", "interface_sent_bytes_per_second"], only },
		{ name: "errors", unit: "number", metrics: ["interface_errors_per_second", "interface_discards_per_second"], only },
	];
}

/** As many lines as can be told apart. */
export const mostLines = 8;

export interface Machine {
	id: string;
	name: string;
	role?: string;
}

const selectorOf = (machines: Machine[], only?: string): string => `{node=~"${machines.map((d) => d.id).join("|")}"${only ? `,${only}` : ""}}`;

/** The PromQL for the age of each machine's newest reading, in milliseconds. A poll that fails makes all earlier readings old. */
export function agesOf(machines: Machine[]): string {
	const age = (metric: string): string => `(time() - max by (node) (timestamp(warren_${metric}${selectorOf(machines)}))) * 1000`;
	const polled = `${age("agentless_up")} + 1e12 * (1 - min by (node) (warren_agentless_up${selectorOf(machines)})) or `;
	return (machines.some(isAgentless) ? polled : "") + age("memory_used_ratio");
}

// Readings come every minute.
const overdue = 2 * 60_000;

/** For each point, whether it only repeats the last reading before the machine stopped: PromQL carries a reading forward. */
function repeats(ages: number[], step: number, offline: boolean): boolean[] {
	let stopped = offline;
	return ages
		.toReversed()
		.map((age) => (stopped = age >= step && (stopped || age >= overdue)))
		.reverse();
}

/** The PromQL of a panel: an expression a metric for one machine, a single one for several. */
export function expressionsOf(panel: Panel, machines: Machine[], period: Period): string[] {
	const over = !showsPeaks(period) ? "last_over_time" : panel.low ? "min_over_time" : "max_over_time";
	const each = panel.metrics.map((m) => `${over}(warren_${m}${selectorOf(machines, panel.only)}[$step])`);
	if (machines.length === 1) {
		return each.map((e) => `max by (${panel.by ?? "mount"}) (${e})`);
	}
	return [(panel.adds ? each : each.slice(0, 1)).map((e) => `${panel.low && panel.by ? "min" : "max"} by (node) (${e})`).join(" + ")];
}

export interface Line {
	label: string;
	/** null is a gap. */
	values: (number | null)[];
}

export interface Plot {
	panel: Panel;
	times: number[];
	lines: Line[];
}

export const lastOf = (line: Line): number | null => line.values.findLast((v) => v !== null) ?? null;

/**
 * The answer to agesOf and the expressions of these panels, as plots; those without
 * a reading are left out. A machine has the same place, and so the same colour,
 * in every plot of a comparison. offline are those that are off when the period ends.
 */
export function plotsOf(answer: QueryResponse, shown: Panel[], machines: Machine[], offline: Machine[], t: Text): Plot[] {
	const times = Array.from({ length: answer.points }, (_, i) => Number(answer.start) + i * Number(answer.stepMs));
	const [ages = [], ...results] = answer.results.map((r) => r.series);
	const repeated = machines.map((d) => repeats(ages.find((s) => s.labels.node === d.id)?.values ?? [], Number(answer.stepMs), offline.includes(d)));
	const linesOf = (panel: Panel): Line[] => {
		const line = (machine: number, label: string, values: number[] = []): Line => ({
			label,
			// A failed poll is a reading of availability.
			values: times.map((_, i) => (Number.isFinite(values[i]) && (!repeated[machine]?.[i] || (panel.name === "availability" && values[i] === 0)) ? (values[i] ?? null) : null)),
		});
		if (machines.length > 1) {
			const series = results.shift();
			return machines.map((d, i) => line(i, d.name, series?.find((s) => s.labels.node === d.id)?.values));
		}
		const labelOf = (label: string | undefined): string | undefined => (label && panel.by === "phase" ? word(t.charts.phases, label) : label);
		const all = panel.metrics.flatMap((m) => results.shift()?.map((s) => line(0, labelOf(s.labels[panel.by ?? "mount"]) ?? t.charts.metrics[m], s.values)) ?? []);
		const highest = all.toSorted((a, b) => ((lastOf(b) ?? 0) - (lastOf(a) ?? 0)) * (panel.low ? -1 : 1)).slice(0, mostLines);
		return all.filter((l) => highest.includes(l));
	};
	return shown.map((panel) => ({ panel, times, lines: linesOf(panel) })).filter((p) => p.lines.some((l) => lastOf(l) !== null));
}

/** Where the time axis starts. A new machine's first readings would be a sliver of the last hour, so that starts with them. */
export function startOf(plots: Plot[], period: Period, joined: number): number {
	const times = plots[0]?.times ?? [];
	const [start = 0, end = 0] = [times[0], times.at(-1)];
	const beginsWithReading = plots[0]?.lines.some((l) => l.values[0] !== null) ?? false; // as when a backlog is older than the membership
	return !beginsWithReading && period.end === 0 && period.length === lengths.hour ? Math.max(start, Math.min(joined, end - shortest)) : start;
}
