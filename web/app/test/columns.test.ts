import { describe, expect, it } from "vitest";
import { type ColumnNeed, tableLayout } from "../src/lib/columns";

const text = (line: number, usualLine = line): ColumnNeed => ({ word: 80, line, usualLine });
const badge: ColumnNeed = { word: 60, line: 60, usualLine: 60 };
const leastWidths = (needs: ColumnNeed[], room: number): number[] => [...tableLayout(needs, room).tracks.matchAll(/(\d+)px/g)].map(([, width]) => Number(width));

describe("a table's layout", () => {
	it("keeps every cell on one line where there is room", () => {
		expect(leastWidths([text(240), badge, text(300)], 1000)).toEqual([240, 60, 300]);
	});
	it("wraps a sentence before a name", () => {
		expect(leastWidths([text(240), badge, text(900)], 632)).toEqual([240, 60, 300]);
	});
	it("serves a column whose cells are all long before one with a single long cell", () => {
		expect(leastWidths([text(280), text(400, 60)], 466)).toEqual([280, 170]);
	});
	it("gives the name a line of its own, and then stacks the cells, as the room shrinks", () => {
		const needs = [text(240), text(240), text(240)];
		expect([600, 400, 300].map((room) => tableLayout(needs, room).name)).toEqual(["columns", "headed", "stacked"]);
	});
	it("gives a badge no line of its own", () => {
		expect(tableLayout([badge, text(240), text(240)], 400).name).toBe("stacked");
	});
	it("lets no endless word push the other columns out", () => {
		const endless = { word: 9000, line: 9000, usualLine: 9000 };
		expect(tableLayout([badge, endless, badge], 500).name).toBe("columns");
	});
});
