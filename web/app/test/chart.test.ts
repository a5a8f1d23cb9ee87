import { readdirSync, readFileSync } from "node:fs";
import { create } from "@bufbuild/protobuf";
import { describe, expect, it } from "vitest";
import { expressionsOf, panels, plotsOf, startOf } from "../src/chart/panels";
import { between, covering, lengths, scaled, shifted, shortest } from "../src/chart/period";
import { QueryResponseSchema } from "../src/gen/query_pb";
import { figure } from "../src/lib/units";
import { en } from "../src/text/en";

const { hour, day, week, month } = lengths;
const now = 1_800_000_000_000;
const lastHour = { length: hour, end: 0 };

describe("the period of charts", () => {
	it("reaches back to a machine that is off", () => {
		expect([0, 3 * day, 400 * day].map((silence) => covering(silence).length)).toEqual([hour, week, month]);
	});
	it("stays between five minutes and a month, in whole milliseconds", () => {
		expect(between(now - day - 0.3, now - day + 0.4, now)).toEqual({ length: shortest, end: now - day + shortest / 2 });
		expect(scaled({ length: month, end: 0 }, 2, now)).toEqual({ length: month, end: 0 });
	});
	it("follows the present whenever it reaches it", () => {
		const earlier = shifted(lastHour, -0.5, now);
		expect(earlier).toEqual({ length: hour, end: now - hour / 2 });
		expect(shifted(earlier, 0.5, now + 5000)).toEqual(lastHour);
		expect(scaled(lastHour, 0.5, now)).toEqual({ length: hour / 2, end: 0 });
		expect(scaled(earlier, 0.5, now)).toEqual({ length: hour / 2, end: now - 0.75 * hour });
	});
});

describe("plots", () => {
	const a = { id: "aa", name: "till-1" };
	const b = { id: "bb", name: "till-2" };
	const answer = (...results: { labels?: Record<string, string>; values: number[] }[][]) =>
		create(QueryResponseSchema, { start: BigInt(now - hour), stepMs: BigInt(hour), points: 2, results: [[], ...results].map((series) => ({ series })) });
	it("ask for series that machines send", () => {
		const folder = "../../fleet/series";
		const source = readdirSync(folder).flatMap((f) => (f.endsWith(".go") ? readFileSync(`${folder}/${f}`, "utf8") : [])).join();
		expect(panels.flatMap((p) => p.metrics).filter((m) => !source.includes(`"warren_${m}"`))).toEqual([]);
	});
	it("lose no peak in a month", () => {
		expect(panels.slice(0, 1).flatMap((p) => expressionsOf(p, [a, b], { length: month, end: 0 }))).toEqual([
			'max by (node) (max_over_time(warren_cpu_used_ratio{node=~"aa|bb"}[$step]))',
		]);
	});
	it("have gaps where readings are missing, and are left out where all are", () => {
		const plots = plotsOf(answer([{ values: [Number.NaN, 0] }], [], [], [{ labels: { mount: "/srv" }, values: [0.5, Infinity] }]), panels.slice(0, 3), [a], [], en);
		expect(plots.map((p) => [p.panel.name, p.lines])).toEqual([
			["cpu", [{ label: "Used", values: [null, 0] }]],
			["space", [{ label: "/srv", values: [0.5, null] }]],
		]);
		expect([now - day, now - 1000].map((joined) => startOf(plots, lastHour, joined))).toEqual([now - hour, now - shortest]);
		expect(startOf(plots.slice(1), lastHour, now - 1000)).toBe(now - hour);
	});
	it.each([
		["bridge the minute between readings", [5, 35, 5, 35, 65], [], [1, 1, 1, 1, 1]],
		["end at the last reading of a machine that is offline", [5, 35, 5, 35, 65], [a], [1, 1, 1, null, null]],
		["leave out all of an earlier stop", [5, 35, 65, 95, 125, 5, 35], [], [1, null, null, null, null, 1, 1]],
		["keep a peak from early in a long step", [5, Number.NaN], [a], [1, 1]],
	])("%s", (_, seconds, offline, want) => {
		const results = [seconds.map((s) => s * 1000), seconds.map(() => 1)].map((values) => ({ series: [{ labels: { node: a.id }, values }] }));
		const held = create(QueryResponseSchema, { stepMs: 30_000n, points: seconds.length, results });
		for (const machines of [[a], [b, a]]) {
			expect(plotsOf(held, panels, machines, offline, en)[0]?.lines.at(-1)?.values).toEqual(want);
		}
	});
	it("keep a machine's place in a comparison", () => {
		expect(plotsOf(answer([{ labels: { node: "bb" }, values: [1, 1] }]), panels, [a, b], [], en)[0]?.lines).toEqual([
			{ label: "till-1", values: [null, null] },
			{ label: "till-2", values: [1, 1] },
		]);
	});
});

it("writes readings with their units, and unknown ones not as zero", () => {
	expect([figure(0.034, "ratio", ","), figure(12.6, "rate", "."), figure(2_500_000n, "bytes", "."), figure(0, "number", ".")]).toEqual(["3,4\u00a0%", "13 B/s", "2.5 MB", "0"]);
	expect([null, undefined, Number.NaN].map((v) => figure(v, "ratio", "."))).toEqual(["–", "–", "–"]);
});
