import { readdirSync, readFileSync } from "node:fs";
import { create } from "@bufbuild/protobuf";
import { describe, expect, it } from "vitest";
import { KindSchema, SourceSchema } from "../src/gen/source_pb";
import { en } from "../src/pages/sources/en";
import { blank, formOf, intervalsOf, isUsual, requestOf } from "../src/pages/sources/form";

const kind = create(KindSchema, { name: "json", secret: "a token", minEveryMs: 60_000, options: [{ name: "value", list: true }, { name: "timeout" }] });

describe("the form of a source", () => {
	it("has a label for every option, in both languages", () => {
		const folder = "../../fleet/source/kinds";
		const kinds = readdirSync(folder).filter((file) => file.endsWith(".json"));
		const names = kinds.flatMap((file) => (JSON.parse(readFileSync(`${folder}/${file}`, "utf8")) as { options?: { name: string }[] }).options?.map((o) => o.name) ?? []);
		expect(Object.keys(en.sources.options).sort()).toEqual([...new Set(names)].sort());
	});
	it("gives back what is stored, with its pollers by name", () => {
		const stored = { name: "shop", kind: "json", target: "http://shop", site: "Paris", customer: "Bakery", tags: ["a", "b"], everyMs: 90_000, options: { value: "a=b\nc=d" } };
		const members = [{ id: "01", name: "gw", revoked: false }, { id: "02", name: "gw", revoked: true }];
		const request = requestOf(formOf(create(SourceSchema, { ...stored, pollers: ["01", "02"] }), members), kind, 7n);
		expect(request).toMatchObject({ source: { ...stored, pollers: ["gw", "02"] }, revision: 7n });
	});
	it("keeps, replaces or removes the secret", () => {
		const secret = (change: Partial<typeof blank>, of = kind) => requestOf({ ...blank, ...change }, of, 1n).secret?.length;
		expect([secret({}), secret({ secret: " x " }), secret({ secret: "x", dropSecret: true }), secret({ secret: "x" }, { ...kind, secret: "" })]).toEqual([undefined, 3, 0, undefined]);
	});
	it("has a second password only for SNMPv3", () => {
		const secret = (username: string) => new TextDecoder().decode(requestOf({ ...blank, secret: "a", second: "b", options: { username } }, { ...kind, name: "snmp" }, 0n).secret);
		expect([secret("kim"), secret("")]).toEqual(["a\nb", "a"]);
	});
	it("leaves out empty lines and the options of other kinds", () => {
		expect(requestOf({ ...blank, options: { value: "a=b\n\n", timeout: "", username: "kim" } }, kind, 0n).source?.options).toEqual({ value: "a=b" });
	});
	it("folds rare options away, unless they are set", () => {
		expect([{}, { timeout: "5s" }].map((stored) => kind.options.filter((o) => isUsual(o, stored as Record<string, string>)).length)).toEqual([1, 2]);
	});
	it("offers only intervals that the kind allows, and the source's own", () => {
		expect(intervalsOf(kind, 90_000).slice(0, 3)).toEqual([60_000, 90_000, 300_000]);
	});
});
