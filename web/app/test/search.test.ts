import { describe, expect, it } from "vitest";
import { hrefWith, parseRoute } from "../src/lib/router";
import { completions, isExpression, selectorOf } from "../src/search/query";

it("tells expressions from words", () => {
	expect(["device.online", "!device.online", '"pos" in device.tags', "size(device.tags) > 1"].filter((q) => !isExpression(q))).toEqual([]);
	expect(["device", "kiosk -hamburg", "10.0.0.1", "my-device.example", "Xeon(R)"].filter(isExpression)).toEqual([]);
});

it("splits a selector at commas, but not within an expression", () => {
	expect(selectorOf(" site:New York, till-1,")).toEqual(["site:New York", "till-1"]);
	expect(selectorOf('device.site in ["a", "b"]')).toHaveLength(1);
	expect(selectorOf(" ")).toEqual([]);
});

it("carries any search through an address", () => {
	const q = 'device.online ? "a&b" : "#/ü+%"';
	expect(Object.fromEntries(parseRoute(hrefWith("devices", { q, site: "", state: undefined })).query)).toEqual({ q, site: "" });
});

describe("field completion", () => {
	const fields = ["os.name", "os.version", "disk.free"].map((path) => ({ path }));
	it.each([
		["device.os.^", ["device.os.name^", "device.os.version^"]],
		["disk.^", ["device.disk.free^"]],
		['version(device.os.v^er) < version("12")', ['version(device.os.version^) < version("12")']],
		['"it\'s" in device.d^', ['"it\'s" in device.disk.free^']],
		['device.os.name == "os.^', []],
		["device.os.name^", []],
		["disk^", []],
	])("of %s", (typed, want) => {
		const offers = completions(typed.replace("^", ""), typed.indexOf("^"), fields);
		expect(offers.map((c) => `${c.text.slice(0, c.caret)}^${c.text.slice(c.caret)}`)).toEqual(want);
	});
});
