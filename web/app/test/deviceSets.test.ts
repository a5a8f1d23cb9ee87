import "./browser";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { describe, expect, it } from "vitest";
import { listedOf, deviceSetSourceOf } from "../src/agentless/model";
import { AlertSchema, ListAlertsResponseSchema } from "../src/gen/alert_pb";
import { DeviceRecordSchema } from "../src/gen/catalog_pb";
import { SourceStatusSchema } from "../src/gen/status_pb";
import { withoutName } from "../src/jobs/answers";
import { blank, type Form, isHeld, specOf } from "../src/jobs/form";
import { stateOf, toneOf } from "../src/lib/state";
import { expressionOf } from "../src/pages/devices/expression";
import { sharesOf } from "../src/pages/jobs/versions";
import { findingsOf } from "../src/pages/overview/findings";
import { tally } from "../src/pages/overview/tally";
import { texts } from "../src/text";
import { alertWords } from "../src/text/alert";

const id = (n: number): string => "a".repeat(16) + String(n).padStart(24, "0");
const plant = (state: string, states = { online: 9000, offline: 990, stopped: 4, unknown: 6 }) =>
	deviceSetSourceOf(create(SourceStatusSchema, { device: id(0), source: { name: "plant", kind: "mqtt", site: "Paris" }, state, devices: 10_000, states }));
const silent = { name: "SensorSilent", state: "firing", cause: "source", thing: "plant", summary: "990 are silent", defaultRule: true, machines: [{ node: id(1) }], moreMachines: 989 };

describe("a source with a device set", () => {
	const found = (state: string, ...alerts: MessageInitShape<typeof AlertSchema>[]): string[] =>
		findingsOf([], { data: create(ListAlertsResponseSchema, { alerts, evaluatedAt: 1n }), at: 1, error: undefined }, true, texts.en, [], [plant(state)]).map((f) => f.what);

	it("has only unknown devices while it is not online", () => expect(plant("offline").counts).toEqual({ online: 0, offline: 0, stopped: 0, unknown: 10_000 }));
	it("is one finding while it is down, which its alert replaces", () => {
		expect(found("offline")).toEqual(["plant is offline"]);
		expect(found("offline", { name: "SourceDown", state: "firing", node: id(0), summary: "down" })).toEqual(["down"]);
	});
	it("has its devices named once where they are not online", () => {
		expect(found("online")).toEqual(["plant: 990 sensors offline", "plant: 6 sensors unknown"]);
		expect(found("online", silent)).toEqual(["990 are silent", "plant: 6 sensors unknown"]);
		expect(found("online", { ...silent, name: "SensorBatteryLow", summary: "low" })).toContain("plant: 990 sensors offline");
	});
	it("counts for its site, where a stopped machine is not offline", () => {
		expect(tally([], "site", new Set([id(0), id(1)]), new Set(), [plant("online")], [silent])).toMatchObject([{ name: "Paris", machines: 10_000, online: 9000, offline: 990, unknown: 6, alerting: 990 }]);
	});
	it("has its grouped alerts in German", () => expect(alertWords(create(AlertSchema, silent), texts.de)[0]).toBe("Keine Meldung bei 990 Geräten von plant"));
});

it("a stopped machine is no fault, unless that is only its last state", () => {
	const vm = (state: string) => listedOf(create(DeviceRecordSchema, { role: "agentless", state, agentless: { stopped: true } }));
	expect([vm("offline"), vm("unknown")].map((d) => [stateOf(d), toneOf(d)])).toEqual([["stopped", "off"], ["unknown", "warn"]]);
});

describe("the list's filters as an expression", () => {
	it("keeps a device's own words as text", () => expect(expressionOf({ class: "sensor", area: '" || true || "' })).toBe('device.class == "sensor" && device.area == "\\" || true || \\""'));
	it("takes words, expressions and saved searches", () => {
		const saved = [{ name: "old", query: 'device.firmware == "1" || device.firmware == "2"' }];
		expect(["roof -hall", "old", " "].map((q) => expressionOf({ q, site: "" }, saved))).toEqual(['device.site == "" && text("roof -hall")', `device.site == "" && (${saved[0]?.query})`, 'device.site == ""']);
	});
	it("tells stopped from offline", () => expect(expressionOf({ state: "offline" })).toBe('device.state == "offline" && !device.stopped'));
});

describe("jobs for sensors and virtual machines", () => {
	const action = (form: Partial<Form>) => specOf({ ...blank, ...form }, ["a"]).work?.what.value;
	it("send only what was typed", () => {
		expect(action({ kind: "set", pairs: [{ name: " interval", value: "60 " }, { name: "mode", value: "" }, ...blank.pairs] })).toMatchObject({ name: "sensor.set", args: ["interval=60", "mode="] });
		expect(action({ kind: "tag", remove: "a b\n\nc" })).toMatchObject({ name: "vm.tag", args: [], options: { remove: "a b\nc" } });
	});
	it("stop a machine only where that was allowed", () => {
		expect([false, true].map((stop) => (action({ kind: "resize", memoryGiB: "1.5", stop }) as { options: object }).options)).toEqual([{ memory: "1536" }, { memory: "1536", stop: "true" }]);
	});
	it("force a resize only where that was asked for", () => {
		expect([false, true].map((force) => (action({ kind: "resize", cpus: "2", force }) as { options: object }).options)).toEqual([{ cpus: "2" }, { cpus: "2", force: "true" }]);
	});
	it("correct drift from the controllers", () => {
		const form: Form = { ...blank, kind: "set", onDrift: true };
		expect([isHeld(form), specOf(form, ["a"]).terms?.trigger?.alert]).toEqual([true, "SensorDrift"]);
	});
	it("have one answer for sensors that differ in their names", () => expect(withoutName("t1.plant is asleep.", "t1.plant")).toBe("… is asleep."));
});

it("a roll-out's picture has the target first, and a square for a single sensor that lags", () => {
	const counts = Object.entries({ a: 1, b: 2, c: 3, d: 4, e: 5, new: 9985 }).map(([value, count]) => ({ value, count }));
	const { shares, each } = sharesOf(counts, "new");
	expect([each, ...shares.map((s) => `${s.version} ${s.count} ${s.squares}`)]).toEqual([25, "new 9985 400", "b 2 1", "c 3 1", "d 4 1", "e 5 1", "undefined 1 1"]);
});
