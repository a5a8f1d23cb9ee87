import "./browser";
import { readdirSync, readFileSync } from "node:fs";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { describe, expect, it } from "vitest";
import { countStates, listedOf, unconfirmed } from "../src/agentless/model";
import { coverageOf } from "../src/alerts/coverage";
import { agesOf, expressionsOf, panelsFor, plotsOf, polledPanels, portPanels } from "../src/chart/panels";
import { AlertSchema, ListAlertsResponseSchema } from "../src/gen/alert_pb";
import { DeviceRecordSchema } from "../src/gen/catalog_pb";
import { EquipmentSchema, InventorySchema } from "../src/gen/inventory_pb";
import { ProblemSchema } from "../src/gen/local_pb";
import { QueryResponseSchema } from "../src/gen/query_pb";
import { blank, specOf } from "../src/jobs/form";
import { toneOf } from "../src/lib/state";
import { figure } from "../src/lib/units";
import { figuresOf, levelOf } from "../src/pages/device/agentless/figures";
import { blocksOf, lookOf, portRows, socketLabel } from "../src/pages/device/agentless/ports";
import { ofDevice, ofPorts, Readings } from "../src/pages/device/agentless/readings";
import { en as own } from "../src/pages/device/en";
import { findingsOf } from "../src/pages/overview/findings";
import { tally } from "../src/pages/overview/tally";
import { alertWords } from "../src/text/alert";
import { en } from "../src/text/en";
import { joined } from "../src/text/page";

const t = joined(en, own);
const spaced = (text: string | undefined): string | undefined => text?.replaceAll("\u00a0", " ");
const device = (name: string, state: string) => listedOf(create(DeviceRecordSchema, { id: name, name, role: "agentless", site: "Paris", state, agentless: { reason: "timeout", poller: "gw" } }));

/** The answer to these metrics: for each, a value or the values by label. */
function readings<M extends string>(metrics: Record<M, string>, values: Partial<Record<M, number | Record<string, number>>>): Readings<M> {
	const results = (Object.keys(metrics) as M[]).map((name) => {
		const of = values[name] ?? {};
		return { series: Object.entries<number>(typeof of === "number" ? { "": of } : of).map(([label, value]) => ({ labels: { [metrics[name]]: label }, values: [value] })) };
	});
	return new Readings(metrics, create(QueryResponseSchema, { results }));
}

describe("devices without an agent", () => {
	const all = [device("a", "online"), device("b", "offline"), device("c", "unknown"), device("d", "of-a-later-version")];
	it("look well only when they are online", () => {
		expect(all.map(toneOf)).toEqual(["ok", "bad", "warn", "warn"]);
		expect(countStates(all)).toEqual({ online: 1, offline: 1, stopped: 0, unknown: 2 });
		expect(tally(all, "site", new Set(), new Set())).toMatchObject([{ machines: 4, online: 1, offline: 1, unknown: 2 }]);
	});
	it("are unknown while no controller answers", () => {
		expect(all.map(unconfirmed).map((d) => [d.online, d.state, d.agentless?.poller])).toEqual(all.map(() => [false, "unknown", ""]));
	});
	it("count as readable without a grant on a member", () => expect(coverageOf(all, [])).toEqual({ readable: 4, hidden: new Set() }));
	it("keep the overview's tick away, and are named once", () => {
		const found = (...alerts: MessageInitShape<typeof AlertSchema>[]): string[] => {
			const data = create(ListAlertsResponseSchema, { alerts, evaluatedAt: 1n });
			return findingsOf([], { data, at: 1, error: undefined }, true, en, all).map((f) => f.what);
		};
		expect(found()).toEqual(["b is offline", "The status of 2 devices without an agent is unknown"]);
		expect(found({ name: "DeviceDown", state: "firing", node: "b", summary: "b is down" })).toEqual(["b is down", "The status of 2 devices without an agent is unknown"]);
	});
	it("hide no member that is offline behind their own alerts", () => {
		const data = create(ListAlertsResponseSchema, { alerts: [{ name: "DeviceDown", state: "firing", node: "0".repeat(40), device: "b" }], evaluatedAt: 1n });
		const problem = create(ProblemSchema, { code: "devices-offline", severity: "warning", args: ["1"] });
		expect(findingsOf([problem], { data, at: 1, error: undefined }, true, en)).toHaveLength(2);
	});
	it("are not called offline where nobody polls them, and a dead switch is named first", () => {
		const words = (cause: string, more = {}) => alertWords(create(AlertSchema, { cause, device: "sw", machines: [{ device: "a" }, { device: "sw", head: cause === "switch" }], ...more }), en)[0];
		expect(words("unpolled")).toBe("2 devices have no working poller, so their status is unknown: a, sw");
		expect(words("switch", { unpolled: 3 })).toBe("The switch sw is offline, and 1 device behind it: a; 3 devices are left without a poller");
	});
	it("get advice that fits the reason for which they are down", () => {
		const advice = (annotations: Record<string, string>): string | undefined =>
			alertWords(create(AlertSchema, { name: "DeviceDown", defaultRule: true, device: "shop", action: "Ask.", annotations }), en)[1];
		expect(advice({})).toContain("switched on");
		expect(advice({ advice: "service" })).toContain("Read the log");
		expect(advice({ advice: "newer" })).toBe("Ask.");
	});
	it("are switched off by force only when that is asked", () => {
		const work = (form: Partial<typeof blank>) => specOf({ ...blank, ...form }, ["b"]).work?.what.value;
		expect(work({ kind: "shutdown" })).toMatchObject({ name: "power.shutdown", options: expect.not.objectContaining({ force: "true" }) });
		expect(work({ kind: "shutdown", force: true })).toMatchObject({ name: "power.shutdown", options: { force: "true" } });
		expect(work({ kind: "on" })).toMatchObject({ name: "power.on" });
	});
});

describe("their readings", () => {
	it("are series that pollers send", () => {
		const folder = "../../fleet/series";
		const source = readdirSync(folder).flatMap((f) => (f.endsWith(".go") ? readFileSync(`${folder}/${f}`, "utf8") : [])).join();
		const metrics = [...Object.keys({ ...ofDevice, ...ofPorts }), ...[...polledPanels, ...portPanels("1")].flatMap((p) => p.metrics)];
		expect(metrics.filter((m) => !source.includes(`"warren_${m}"`))).toEqual([]);
	});
	it("fit into one request", () => {
		const [polled, member] = [device("a", "online"), { id: "m", name: "m" }];
		expect(Object.keys(ofDevice).length).toBeLessThanOrEqual(32);
		for (const machines of [[polled], [polled, member]]) {
			expect(panelsFor(machines).flatMap((p) => expressionsOf(p, machines, { length: 1, end: 0 })).length).toBeLessThan(32);
		}
		expect(agesOf([member])).not.toContain("agentless");
	});
	it("are missing rather than 0, and a cut is counted", () => {
		const r = readings(ofDevice, { battery_ratio: Number.NaN, on_battery: 0, fan_rpm: { "fan 10": 3, "fan 9": 5 } });
		expect([r.get("battery_ratio"), r.get("on_battery"), r.highest("sensor_celsius"), r.highest("fan_rpm")]).toEqual([undefined, 0, undefined, 5]);
		expect(r.all("fan_rpm").map(([name]) => name)).toEqual(["fan 9", "fan 10"]);
		expect(new Readings(ofPorts, create(QueryResponseSchema, { results: [{ series: [{}], total: 3 }] })).cut).toBe(2);
	});
	it("have units", () => {
		expect([0, 1, 124_999, 125_000_000].map((n) => spaced(figure(n, "bits", ".")))).toEqual(["0 bit/s", "8 bit/s", "1 Mbit/s", "1 Gbit/s"]);
		expect([0.0004, 0.25, 1.5, 6108, 65_520].map((n) => spaced(figure(n, "seconds", ",")))).toEqual(["0,4 ms", "250 ms", "1,5 s", "102 min", "18 h"]);
	});
	it("end in a chart where polls fail, except for availability", () => {
		const d = device("a", "offline");
		const results = [[{ labels: { node: "a" }, values: [10, 1e12] }], [{ values: [1, 0] }], [{ values: [0.2, 0.2] }]].map((series) => ({ series }));
		const plots = plotsOf(create(QueryResponseSchema, { stepMs: 1000n, points: 2, results }), polledPanels.slice(0, 2), [d], [d], en);
		expect(plots.map((p) => p.lines[0]?.values)).toEqual([[1, 0], [0.2, null]]);
	});
	it("are asked for by a port's name, whatever is in it", () => {
		expect(portPanels('a"} or $step\\')[0]?.only).toBe('interface="a\\"} or \\x24step\\\\"');
	});
});

describe("tiles", () => {
	const tiles = (inventory: MessageInitShape<typeof InventorySchema>, values: Parameters<typeof readings<keyof typeof ofDevice>>[1], day?: number) =>
		figuresOf(create(InventorySchema, inventory), readings(ofDevice, values), [day], t).map((f) => [f.what, spaced(f.big), f.tone || undefined].filter(Boolean).join(": "));
	it("of a UPS say what it has not reported", () => {
		expect(tiles({ class: "ups" }, { on_battery: 1, battery_ratio: 0.75, battery_low: 1 })).toEqual(["Running on: battery: bad", "Battery: 75 %: bad", "Time left on battery", "Output load"]);
		expect(tiles({ class: "ups" }, {})[0]).toBe("Running on");
	});
	it("of a UPS on bypass do not say mains", () => {
		expect(tiles({ class: "ups", equipment: { faults: ["on bypass"] } }, { on_battery: 0 })[0]).toBe("Running on: bypass: warn");
	});
	it("of a router and a firewall count their ports", () => {
		const first = (name: string) => tiles({ class: name, equipment: { ports: [{ state: "up" }, { state: "down" }] } }, {})[0];
		expect([first("router"), first("firewall")]).toEqual(["Ports up: 1 of 2", "Ports up: 1 of 2"]);
	});
	it("of a printer deny faults only if all of it was read", () => {
		expect(tiles({ class: "printer" }, { pages_printed: 42_976 })).toEqual(["Faults: 0", "Pages printed: 42,976"]);
		expect(tiles({ class: "printer", unread: [{ section: "printer" }] }, {})[0]).toBe("Faults");
	});
	it("of a server have its worst component, and no health without any", () => {
		const health = (...healths: string[]) => tiles({ class: "server", equipment: { components: healths.map((health) => ({ health })) } }, {})[1];
		expect([health("ok", "failed", "warning"), health("unknown"), health()]).toEqual(["Health: failed: bad", "Health", "Health"]);
	});
	it("of a service round no outage away", () => {
		expect(tiles({ class: "service" }, { probe_seconds: 0.012, certificate_remaining_seconds: { a: 9e6, b: -5 } }, 0.99999)).toEqual([
			"Polls answered, 24 h: 99.99 %",
			"Response time: 12 ms",
			"Certificate valid for: expired: bad",
		]);
	});
});

it("a supply without a percentage is given none", () => {
	expect(levelOf({ state: "ok" }, t)).toEqual({ text: "some left, no percentage given", tone: "" });
	expect(levelOf({ state: "unknown" }, t).text).toBe("no percentage given");
	expect(levelOf({ state: "low" }, t)).toEqual({ text: "no percentage given", warning: "low", tone: "warn" });
	expect(levelOf({ state: "empty", remaining: 0 }, t)).toEqual({ text: "0\u00a0%", warning: "used up", tone: "bad" });
});

describe("ports", () => {
	it("are at fault only if they are uplinks or have errors", () => {
		const equipment = create(EquipmentSchema, {
			ports: [{ name: "1", state: "up" }, { name: "2", state: "up" }, { name: "3", state: "down" }, { name: "4", state: "down", uplink: true }, { name: "5" }],
			neighbours: [{ port: "1", name: "core", remotePort: "Eth1/19" }, { port: "1", chassisId: "00:11", remotePort: "00:11" }],
		});
		const rows = portRows(equipment, readings(ofPorts, { interface_errors_per_second: { 1: 0, 2: 0.5 } }));
		expect(rows.map(lookOf)).toEqual(["up", "errors", "down", "broken", "unknown"]);
		expect(rows[0]).toMatchObject({ neighbours: "core Eth1/19, 00:11", errors: 0, received: undefined });
	});
	it("stand in blocks of twelve of one name", () => {
		const names = [...Array.from({ length: 26 }, (_, i) => `Gi1/0/${i + 1}`), "Te1/1/1", "Te1/1/2", "mgmt"];
		const blocks = blocksOf(portRows(create(EquipmentSchema, { ports: names.map((name) => ({ name })) }), undefined));
		expect(blocks.map((b) => b.length)).toEqual([12, 12, 2, 2, 1]);
		expect(["Gi1/0/26", "Port 7 (SFP)", "mgmt"].map(socketLabel)).toEqual(["26", "7", "mgm"]);
	});
});
