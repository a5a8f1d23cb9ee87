import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { caveatOf, coverageOf } from "../src/alerts/coverage";
import { isChecked } from "../src/alerts/state";
import { type Alert, AlertSchema, ListAlertsResponseSchema } from "../src/gen/alert_pb";
import { DeviceSchema, type Problem, ProblemSchema } from "../src/gen/local_pb";
import { findingsOf } from "../src/pages/overview/findings";
import { tally } from "../src/pages/overview/tally";
import { alertWords } from "../src/text/alert";
import { de } from "../src/text/de";
import { en } from "../src/text/en";

const now = 1_800_000_000_000;
const usual = { state: "firing", severity: "warning", node: "a1", device: "till-1" };
const alert = (name: string, more: Omit<MessageInitShape<typeof AlertSchema>, "$typeName"> = {}): Alert => create(AlertSchema, { ...usual, name, summary: name, ...more });
const listed = (alerts: Alert[], evaluated = now, problems: string[] = []) => ({
	data: create(ListAlertsResponseSchema, { alerts, problems, evaluatedAt: BigInt(evaluated) }),
	at: now,
	error: undefined,
});
const problem = (code: string, arg: string, severity = "warning"): Problem => create(ProblemSchema, { code, severity, target: arg, args: [arg] });
const lines = (problems: Problem[], alerts: Parameters<typeof findingsOf>[1]): string[] => findingsOf(problems, alerts, true, en).map((f) => `${f.tone}: ${f.what}`);

describe("the overview's findings", () => {
	it("are none for advice, and for alerts that do not fire", () => {
		const alerts = listed([alert("A", { state: "pending" }), alert("B", { state: "resolved" })]);
		expect(lines([problem("one-admin", "kim", "info")], alerts)).toEqual([]);
		expect(isChecked(alerts)).toBe(true);
	});
	it("lead to the site that cannot be reached", () => {
		expect(findingsOf([problem("site-unreachable", "Paris Nord")], listed([]), true, en)[0]?.to).toBe("#/sites/Paris%20Nord");
	});
	it("put the worst first, and acknowledged alerts behind their equals", () => {
		const alerts = [alert("Seen", { acknowledgedBy: "kim" }), alert("Note", { severity: "info" }), alert("Own", { severity: "page" }), alert("Worst", { severity: "critical" })];
		expect(lines([problem("device-offline", "wall-1")], listed(alerts))).toEqual(["bad: Worst", "warn: wall-1 is offline", "warn: Own", "warn: Seen", "off: Note"]);
	});
	it("name a machine that is down once", () => {
		const offline = ["till-1", "till-2"].map((name) => problem("device-offline", name));
		const down = alert("MachineDown", { severity: "critical", defaultRule: true });
		expect(lines(offline, listed([down]))).toEqual(["bad: till-1 is offline", "warn: till-2 is offline"]);
		const both = listed([alert("MachineDown", { node: "", machines: [{ device: "till-1" }, { device: "till-2", since: 5n }] })]);
		expect(lines(offline, both)).toEqual(["warn: 2 machines are offline: till-2, till-1"]);
		expect(lines([problem("devices-offline", "9")], both)).toContain("warn: 9 machines are offline");
	});
	it("make one line of a rule that matches everything", () => {
		const all = listed(new Array<Alert>(10_000).fill(alert("DiskFull")));
		expect(findingsOf([], all, true, en)).toMatchObject([{ what: "DiskFull (and 9999 more like it)", to: "#/alerts?q=DiskFull" }]);
	});
	it("fold alerts only within a customer, and name the customer", () => {
		const alerts = ["acme", "globex", "acme", "", "Globex"].map((customer, i) => alert("DiskFull", { id: `${i}`, customer }));
		expect(findingsOf([], listed(alerts), true, en)).toMatchObject([
			{ what: "DiskFull (and 1 more like it)", customers: ["acme"], to: "#/alerts?q=DiskFull+acme" },
			{ what: "DiskFull (and 1 more like it)", customers: ["globex"], to: "#/alerts?q=DiskFull" },
			{ what: "DiskFull", customers: [] },
		]);
	});
	it("keep an outage of several customers apart from that of one", () => {
		const outage = (...customers: string[]): Alert => alert("Down", { node: "", machines: customers.map((customer) => ({ customer })) });
		const found = findingsOf([], listed([outage("globex", "acme"), outage("acme", "acme"), outage("", "")]), true, en);
		expect(found.map((f) => f.customers)).toEqual([["acme", "globex"], ["acme"], []]);
	});
	it("count devices without an agent for each customer", () => {
		const printers = ["acme", "globex", "acme"].map((customer, i) => create(DeviceSchema, { id: `${i}`, name: `printer-${i}`, state: "offline", customer }));
		expect(findingsOf([], listed([]), true, en, printers)).toMatchObject([{ what: en.agentless.offline(2, ""), customers: ["acme"] }, { what: "printer-1 is offline", customers: ["globex"] }]);
	});
	it("do not take silenced for well", () => {
		expect(lines([], listed([alert("A", { silencedUntil: 1n })]))).toEqual(["off: 1 alert is silenced"]);
	});
	it.each([
		["no answer yet", { data: undefined, at: 0, error: undefined }, []],
		["no evaluation yet", listed([], 0), []],
		["a failure after a good answer", { ...listed([]), error: new Error("gone") }, ["warn: Alerts cannot be checked"]],
		["an old evaluation", listed([], now - 3_600_000), ["warn: Not all alert rules have been checked"]],
		["a broken rule", listed([], now, ["rule A fails"]), ["warn: Not all alert rules have been checked"]],
	])("leave no green tick after %s", (_, alerts, want) => {
		expect(isChecked(alerts)).toBe(false);
		expect(lines([], alerts)).toEqual(want);
	});
});

describe("the words of an alert", () => {
	it("are German for every default rule", () => {
		const names = [...readFileSync("../../programs/telemetry/alert/rule/default.yaml", "utf8").matchAll(/- alert: (\w+)/g)].map((m) => m[1] ?? "");
		expect(names).toContain("MachineDown");
		for (const name of [...names, "ControllerCutOff", "ControllerOverloaded", "PrimaryStorageFailing"]) {
			expect(alertWords(alert(name, { defaultRule: true }), de)[0]).toContain("till-1");
		}
	});
	it("advise no command for any default rule", () => {
		const rules = [...readFileSync("../../programs/telemetry/alert/rule/default.yaml", "utf8").matchAll(/- alert: (\w+)[^]*?action: (.*)/g)];
		const advice = rules.map(([, name = "", action]) => alertWords(alert(name, { defaultRule: true, action }), en)[1]);
		expect(advice.length).toBeGreaterThan(50);
		expect(advice.filter((one) => /\bwarren [a-z]/.test(one ?? ""))).toEqual([]);
	});
	it("are the author's where the rule was changed, and turn nothing around", () => {
		expect(alertWords(alert("DiskFull", { summary: "a\u202eb", action: "call Kim" }), de)).toEqual(["a b", "call Kim"]);
	});
});

it.each([en, de])("gives no all-clear for machines that may not be read (%#)", (t) => {
	const devices = [{ id: "1" }, { id: "2" }, { id: "3", revoked: true }, { id: "4", ownership: "byod" }].map((d) => create(DeviceSchema, d));
	const caveat = (...verbs: string[]) => caveatOf(coverageOf(devices, verbs.map((v, i) => ({ device: `${i + 1}`, verbs: [v] }))), t);
	expect(caveat("ping")).toEqual({ what: t.alerts.noAccess, next: t.alerts.hidden(2) });
	expect(caveat("shell", "ping")).toEqual({ what: t.alerts.noneOfYours, next: t.alerts.hidden(1) });
	expect(caveat("shell", "view by consent")).toBeUndefined();
	expect(caveatOf(undefined, t)).toBeDefined();
});

it("counts machines by site, leaving out what cannot be known", () => {
	const devices = [
		{ id: "1", site: "Bonn", online: true },
		{ id: "2", site: "Bonn", state: "not-asked" },
		{ id: "3", site: "Ulm", state: "offline" },
		{ id: "4", site: "Ulm", revoked: true },
		{ id: "5", site: "Kiel", state: "no-access" },
	].map((d) => create(DeviceSchema, d));
	expect(tally(devices, "site", new Set(["3", "4"]), new Set(["2"]))).toMatchObject([
		{ name: "Ulm", machines: 1, online: 0, offline: 1, alerting: 1 },
		{ name: "Bonn", machines: 2, online: 1, offline: 0, alerting: 0, hidden: 1 },
	]);
	expect(tally(devices, "customer", new Set(), new Set())).toEqual([]);
});
