import "./browser";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { DeviceSchema, ProblemSchema } from "../src/gen/local_pb";
import { DevicePostureSchema } from "../src/gen/posture_pb";
import { SiteSchema } from "../src/gen/site_pb";
import { belongsTo, customerCode, customerLine, shortSite } from "../src/lib/customer";
import { unaccented } from "../src/lib/label";
import { postureTally, standingOf } from "../src/pages/customers/standing";
import { controllersOf } from "../src/pages/mesh/narrow";
import { techniciansOf } from "../src/pages/technicians/narrow";
import { problemsOf } from "../src/pages/overview/findings";
import { customerOfSites } from "../src/site/model";

const hash = (name: string): string => createHash("sha256").update(name).digest("hex").slice(0, 6);

test("a label stands for the same customer as on the node", () => {
	const source = readFileSync("../../mesh/identity/label.go", "utf8");
	expect([...source.matchAll(/"([a-z-]{32})"/g)].map((m) => m[1]).join("")).toBe(unaccented);
	const long = "日本".repeat(40);
	const codes = {
		"": "",
		ACME: "acme",
		" Müller & Söhne – Straße ": "muller-sohne-strasse",
		"Zu\u0308rich": "zurich",
		"<b>": "b",
		"!!": `site-${hash("!!")}`,
		日本: `site-${hash("日本")}`,
		"Acme Москва": `acme-${hash("Acme Москва")}`,
		[long]: `site-${hash(long)}`,
		[`${"x".repeat(62)} y`]: "x".repeat(62),
	};
	expect(Object.keys(codes).map(customerCode)).toEqual(Object.values(codes));
});

test("the provider's own belongs to no customer, and everything to all", () => {
	expect([belongsTo("acme", "ACME"), belongsTo("acme", ""), belongsTo("acme", "acme2"), belongsTo("", "acme"), belongsTo("", "")]).toEqual([true, false, false, true, true]);
});

test("a site loses only its own customer's code", () => {
	expect([shortSite("acme/Main Office", "ACME"), shortSite("acme/Main Office", "globex"), shortSite("/x", ""), shortSite("Lyon", "acme")]).toEqual(["Main Office", "acme/Main Office", "/x", "Lyon"]);
});

test("a customer is well only where that is known", () => {
	const c = { machines: 3, online: 3, unknown: 0, alerts: 0 };
	const cases = [c, { ...c, alerts: undefined }, { ...c, online: 2, unknown: 1 }, { ...c, online: 2 }, { ...c, alerts: 1, unknown: 1 }, { ...c, machines: 0, online: 0 }, { ...c, alerts: 1, isCritical: true }];
	expect(cases.map(standingOf)).toEqual(["well", "unknown", "unknown", "offline", "alerts", "empty", "critical"]);
	const postures = (...scores: (number | undefined)[]) => postureTally(scores.map((score) => create(DevicePostureSchema, { score })));
	expect([postures(undefined), postures(100, 99, undefined)]).toMatchObject([{ score: undefined, unscored: 1 }, { score: 99, unscored: 1 }]);
});

const machine = (name: string, customer: string, more = {}) => create(DeviceSchema, { id: name, name, customer, role: "device", state: "offline", ...more });

test("a customer has the problems of their own machines and of the mesh", () => {
	const members = [machine("a1", "ACME"), machine("g1", "globex"), machine("g2", "globex"), machine("hq", "")];
	const problems = [
		{ code: "devices-offline", args: ["4", "a1, g1, g2"] },
		{ code: "controller-down", target: "hq" },
		{ code: "copied", target: "g1" },
		{ code: "site-unreachable", args: ["globex/Lyon"] },
	].map((p) => create(ProblemSchema, p));
	const of = (code: string, sites: { name: string; label: string }[]) => problemsOf(problems, code, members, sites).map((p) => [p.code, ...p.args].join(" "));
	expect(of("acme", [])).toEqual(["device-offline a1", "controller-down"]);
	expect(of("globex", [{ name: "globex/Lyon", label: "globex-lyon" }])).toEqual(["devices-offline 2 g1, g2", "controller-down", "copied", "site-unreachable globex/Lyon"]);
});

test("a customer's overview names only their own expired machines", () => {
	const members = [machine("a1", "acme", { state: "expired" }), machine("g1", "globex", { state: "expired" }), machine("guest", "initech", { state: "expired", final: true })];
	const problems = [create(ProblemSchema, { code: "members-expired", args: ["a1, g1", "a1"] })];
	expect(problemsOf(problems, "globex", members, []).map((p) => p.args)).toEqual([["g1", "g1"]]);
	expect(problemsOf(problems, "initech", members, [])).toEqual([]);
});

test("a site belongs to the customer of its gateways, or else of all its members", () => {
	const customerOf = customerOfSites([machine("gw", "acme", { site: "Paris" }), machine("g1", "globex", { site: "Paris" }), machine("g2", "globex", { site: "Lyon" }), machine("hq", "", { site: "Paris" })]);
	const sites = [{ name: "Paris", gateways: [{ id: "gw" }] }, { name: "Paris" }, { name: "Lyon" }, { name: "acme/Depot" }];
	expect(sites.map((s) => customerOf(create(SiteSchema, s)))).toEqual(["acme", "", "globex", "acme"]);
});

test("a line names each customer once, and counts those that it has no room for", () => {
	const line = (...labels: string[]): string => customerLine(labels, (label) => `${customerCode(label)} Ltd`);
	expect([line(""), line("ACME", "", "acme"), line("d", "c", "b", "a")]).toEqual(["", "acme Ltd", "a Ltd, b Ltd, +2"]);
});

test("the Mesh page has what concerns the chosen customer", () => {
	const members = [{ id: "own", customer: "" }, { id: "at-acme", customer: "ACME" }, { id: "at-globex", customer: "globex" }];
	expect(controllersOf(members, "acme", members).map((c) => c.id)).toEqual(["own", "at-acme"]);
	expect(controllersOf(members, "", members)).toEqual(members);
	const technicians = [
		{ name: "admin", admin: true },
		{ name: "granted" },
		{ name: "granted", revoked: true },
		{ name: "in-house", node: "at-acme" },
		{ name: "elsewhere", node: "at-globex" },
		{ name: "colleague" },
	].map((x) => ({ node: "own", admin: false, revoked: false, ...x }));
	expect(techniciansOf(technicians, "acme", members, ["granted"]).map((x) => x.name)).toEqual(["admin", "granted", "in-house"]);
});
