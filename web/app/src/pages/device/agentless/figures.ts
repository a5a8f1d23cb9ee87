import { forwards } from "../../../agentless/model";
import type { Inventory, Supply } from "../../../gen/inventory_pb";
import { figure, type Unit } from "../../../lib/units";
import { word } from "../../../text/word";
import type { Tone } from "../../../ui/parts";
import type { Text } from "../text";
import type { DeviceReadings } from "./readings";

/** One tile. big is undefined where there is no reading. */
export interface Figure {
	what: string;
	big: string | undefined;
	more?: string | undefined;
	ratio?: number | undefined;
	tone?: Tone | undefined;
}

/** What a class is expected to report, and is said to lack where it does not. */
const expected: Record<string, string[]> = {
	switch: ["ports"],
	router: ["ports"],
	firewall: ["ports"],
	pdu: ["watts"],
	printer: ["faults", "pages"],
	ups: ["mains", "battery", "runtime", "load"],
	server: ["power", "health", "watts"],
	storage: ["disks", "fullest"],
	vm: ["state", "size", "cpu"],
};

const mostFigures = 5;

/** An outage of a minute is not rounded away. */
const share = (ratio: number, decimal: string): string => `${String(Math.floor(ratio * 10_000 + 1e-6) / 100).replace(".", decimal)}\u00a0%`;

/** The tiles of a device: what its class is about first, then what else it reports. */
export function figuresOf(i: Inventory, r: DeviceReadings, [day, month]: (number | undefined)[], t: Text): Figure[] {
	const w = t.equipment;
	const { decimal } = t.common;
	const { ports = [], components = [], faults = [], power = "" } = i.equipment ?? {};
	const of = (n: number | undefined, unit: Unit): string | undefined => (n === undefined ? undefined : figure(n, unit, decimal));
	const gauge = (what: string, ratio: number | undefined): Figure => ({ what, big: of(ratio, "ratio"), ratio });
	const when = (known: boolean, text: string): string | undefined => (known ? text : undefined);

	const sockets = ports.some((p) => p.physical) ? ports.filter((p) => p.physical) : ports;
	const uplinksDown = ports.filter((p) => p.uplink && p.state === "down").length;
	const [onBattery, low, bad] = [r.get("on_battery"), r.get("battery_low") === 1, r.get("battery_bad") === 1];
	const bypassed = faults.includes("on bypass");
	const health = ["failed", "warning", "ok"].find((h) => components.some((c) => c.health === h));
	const unrated = components.filter((c) => toneOfHealth(c.health) === "").length;
	const failing = i.disks.filter((d) => d.health === "failing").length;
	const healthy = i.disks.filter((d) => d.health === "ok").length;
	const [poe, budget] = [r.get("poe_watts"), r.get("poe_budget_watts")];
	const expiry = Math.min(...r.all("certificate_remaining_seconds").map(([, seconds]) => seconds));
	const days = Math.floor(expiry / 86_400);
	const [status, loss] = [r.get("probe_http_status"), r.get("probe_loss_ratio")];

	const all: Record<string, Figure> = {
		state: { what: t.common.state, big: i.vm && word(t.vm.states, i.vm.state), tone: i.vm?.state === "unknown" ? "warn" : undefined },
		size: { what: t.agentless.details.size, big: i.vm?.size || undefined },
		mains: { what: w.supply, big: when(onBattery !== undefined, onBattery ? w.onBattery : bypassed ? w.onBypass : w.onMains), tone: onBattery ? "bad" : bypassed ? "warn" : undefined },
		battery: { ...gauge(t.charts.panels.battery, r.get("battery_ratio")), tone: low || bad ? "bad" : "", more: [low && w.batteryLow, bad && w.batteryBad].filter(Boolean).join(" · ") },
		runtime: { what: w.runtime, big: of(r.get("battery_remaining_seconds"), "seconds") },
		load: gauge(t.charts.panels.output, r.highest("output_load_ratio")),
		power: { what: w.power, big: when(power !== "", word(t.inventory.states, power)), tone: power === "off" ? "warn" : undefined },
		health: { what: t.fleet.health, big: health && word(w.healths, health), tone: toneOfHealth(health), more: when(unrated > 0, w.unrated(unrated)) },
		watts: { what: i.class === "server" || i.class === "pdu" ? w.draw : t.charts.panels.power, big: of(r.get("power_watts"), "watts") },
		ports: { what: w.portsUp, big: when(forwards(i.class) && ports.length > 0, w.outOf(sockets.filter((p) => p.state === "up").length, sockets.length)), ...(uplinksDown > 0 && { tone: "bad", more: w.uplinksDown(uplinksDown) }) },
		poe: { what: "PoE", big: of(poe, "watts"), ratio: poe !== undefined && budget ? poe / budget : undefined, more: budget ? w.budget(figure(budget, "watts", decimal)) : undefined },
		faults: { what: w.faults, big: when(faults.length > 0 || (i.class === "printer" && i.unread.length === 0), String(faults.length)), tone: faults.length > 0 ? "bad" : undefined },
		pages: { what: w.pages, big: r.get("pages_printed")?.toLocaleString(decimal === "," ? "de" : "en") },
		disks: { what: w.disksHealthy, big: when(healthy + failing > 0, w.outOf(healthy, i.disks.length)), ...(failing > 0 && { tone: "bad", more: t.inventory.failing(failing) }) },
		fullest: gauge(w.fullest, r.highest("disk_used_ratio")),
		availability: { what: w.availability, big: day === undefined ? undefined : share(day, decimal), more: month === undefined ? undefined : w.inMonth(share(month, decimal)) },
		response: { what: t.charts.panels.response, big: when(expected[i.class] === undefined, of(r.get("probe_seconds"), "seconds") ?? "") || undefined, more: status ? `HTTP ${status}` : loss === undefined ? undefined : w.lost(figure(loss, "ratio", decimal)) },
		certificate: { what: w.certificate, big: when(Number.isFinite(expiry), expiry <= 0 ? t.state.expired : w.days(days)), tone: expiry <= 0 ? "bad" : days < 14 ? "warn" : undefined },
		cpu: gauge(t.charts.panels.cpu, r.get("cpu_used_ratio")),
		memory: gauge(t.charts.panels.memory, r.get("memory_used_ratio")),
		hottest: { what: t.charts.metrics.temperature_celsius, big: of(r.highest("sensor_celsius"), "celsius") },
	};
	if (i.vm && i.vm.state !== "running") {
		return [all.state, all.size].flatMap((f) => f ?? []); // its last readings linger for some minutes
	}
	// A server that is read through its operating system knows nothing of its power.
	const first = (i.class === "server" && power === "" && r.get("memory_used_ratio") !== undefined ? ["cpu", "memory"] : expected[i.class]) ?? ["availability", "response"];
	const others = Object.keys(all).filter((name) => !first.includes(name) && all[name]?.big !== undefined && !(i.vm && name === "availability"));
	const wrong = (name: string): boolean => all[name]?.tone === "bad" || all[name]?.tone === "warn";
	return [...first, ...others].filter((name, at) => at < mostFigures || wrong(name)).flatMap((name) => all[name] ?? []);
}

export const toneOfHealth = (health: string | undefined): Tone => (health === "failed" || health === "failing" ? "bad" : health === "warning" ? "warn" : health === "ok" ? "ok" : "");

/** A printer that gives no percentage gets no bar, and the words say so. */
export function levelOf({ remaining, state }: Pick<Supply, "remaining" | "state">, t: Text): { text: string; warning?: string; tone: Tone } {
	const w = t.equipment;
	const text = remaining !== undefined ? figure(remaining, "ratio", t.common.decimal) : state === "ok" ? w.someLeft : w.noPercentage;
	return state === "low" || state === "empty" ? { text, warning: w.levels[state], tone: state === "low" ? "warn" : "bad" } : { text, tone: "" };
}
