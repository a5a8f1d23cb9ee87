import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { coverageOf } from "../src/alerts/coverage";
import { DeviceSchema } from "../src/gen/local_pb";
import { SiteSchema } from "../src/gen/site_pb";
import { stateOf, toneOf } from "../src/lib/state";
import { healthOf, hostPage, siteOf, withStates } from "../src/site/model";
import { en } from "../src/text/en";
import { problems } from "../src/text/en.problem";
import { problemWords } from "../src/text/problem";

const site = (fields: MessageInitShape<typeof SiteSchema>) => create(SiteSchema, fields);

test.each([
	["ready ready", "ready"],
	["offline ready", "degraded"],
	["offline no-lan", "no-lan"],
	["offline offline", "offline"],
	["offline unknown", "unknown"],
	["offline no-access", "no-access"],
	["offline expired", "expired"],
	["of-a-later-version", "unknown"],
])("a site whose gateways are %s is %s", (states, health) => {
	expect(healthOf(site({ gateways: states.split(" ").map((state) => ({ state })) }))).toBe(health);
});

test("a trouble shows, and a gateway is missed only where there is something to serve", () => {
	expect(healthOf(site({ gateways: [{ state: "ready", troubles: [{ code: "x" }] }] }))).toBe("degraded");
	expect(healthOf(site({ members: 3 }))).toBeUndefined();
	expect(healthOf(site({ hosts: [{ name: "printer" }] }))).toBe("no-gateway");
});

test("a trouble without its arguments does not break the page", () => {
	for (const code of Object.keys(problems)) {
		expect(problemWords({ code, args: [], summary: "", hint: "" }, en).join()).not.toContain("undefined");
	}
});

test("a renamed site is found again, and not mistaken for one with the same subnet", () => {
	const routes = (virtual: string) => [{ prefix: "192.168.1.0/24", virtual }];
	const before = site({ label: "paris", routes: routes("198.18.0.0/24") });
	const lyon = site({ label: "lyon", routes: routes("198.18.1.0/24") });
	const after = { ...before, name: "Paris Nord", label: "paris-nord" };
	expect(siteOf([lyon, after], "paris", before)).toBe(after);
	expect(siteOf([lyon, after], "Paris Nord")).toBe(after);
	expect(siteOf([lyon, after], "paris")).toBeUndefined();
	expect(siteOf([lyon], "paris", before)).toBeUndefined();
});

test("an old live answer brings back nothing that was removed", () => {
	const live = site({ gateways: [{ id: "a" }, { id: "b", state: "ready" }], routes: [{ prefix: "x" }, { prefix: "y", servedBy: "b" }] });
	const shown = withStates(site({ gateways: [{ id: "b" }], routes: [{ prefix: "y" }] }), live);
	expect([shown.gateways.map((g) => g.state), shown.routes.map((r) => r.servedBy)]).toEqual([["ready"], ["b"]]);
});

test("a host leads to its site", () => {
	expect([hostPage("printer.paris"), hostPage("kiosk-1")]).toEqual(["#/sites/paris?host=printer", undefined]);
});

test("a phone that is switched off is no fault, and hides no alerts", () => {
	const phone = create(DeviceSchema, { id: "p", role: "client", state: "offline" });
	expect([stateOf(phone), toneOf(phone), coverageOf([phone], []).hidden.size]).toEqual(["disconnected", "off", 0]);
});
