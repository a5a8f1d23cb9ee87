import "./browser";
import { create } from "@bufbuild/protobuf";
import { expect, it } from "vitest";
import { rightsOf } from "../src/api/rights";
import { plotsOf, polledPanels } from "../src/chart/panels";
import { AlertSchema } from "../src/gen/alert_pb";
import { CustomerSchema } from "../src/gen/customers_pb";
import { DeviceSchema } from "../src/gen/local_pb";
import { MineResponseSchema } from "../src/gen/meaning_pb";
import { QueryResponseSchema } from "../src/gen/query_pb";
import { stateWord, toneOf } from "../src/lib/state";
import { standingOf } from "../src/pages/customers/standing";
import { alertWords } from "../src/text/alert";
import { de } from "../src/text/de";
import { en } from "../src/text/en";

it("a finished offboarding is finished, although a machine of an admin is left", () => {
	const standing = (offboarded: bigint) => standingOf(create(CustomerSchema, { machines: 1, profile: { offboarding: 5n, offboarded } }));
	expect([standing(0n), standing(6n)]).toEqual(["leaving", "left"]);
});

it("a machine that has left by itself is not called revoked", () => {
	const device = create(DeviceSchema, { revoked: true, left: true });
	expect([stateWord(device, en), toneOf(device)]).toEqual(["left the mesh", "off"]);
	expect(stateWord({ ...device, left: false }, en)).toBe("revoked");
});

it("a grant of monitor leaves a technician their work at other customers", () => {
	const mixed = rightsOf(create(MineResponseSchema, { reads: { codes: ["acme", "globex"] }, writes: { codes: ["globex"] }, works: { codes: ["initech"] } }));
	expect(["ACME", "globex", "initech"].map((label) => [mixed.works(label), mixed.writes(label)])).toEqual([[false, false], [false, true], [true, true]]);
	expect(rightsOf(create(MineResponseSchema, { observer: true })).writes()).toBe(false);
	expect(rightsOf(undefined).works()).toBe(false);
});

it("a German alert has a check's English words apart from its title", () => {
	const alert = create(AlertSchema, { name: "DeviceDown", defaultRule: true, device: "slow", annotations: { output: "timeout" } });
	const [what, , details] = alertWords(alert, de);
	expect([what, details]).toEqual(["slow ist offline", "timeout"]);
});

it("the phases of a request have names in the page's language", () => {
	const answer = create(QueryResponseSchema, { points: 1, stepMs: 1n, results: [{}, { series: [{ labels: { phase: "connect" }, values: [1] }] }] });
	const [plot] = plotsOf(answer, polledPanels.filter((p) => p.name === "phases"), [{ id: "a", name: "a" }], [], de);
	expect(plot?.lines[0]?.label).toBe("Verbindungsaufbau");
});
