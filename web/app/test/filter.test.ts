import { expect, it } from "vitest";
import { finder, Haystack } from "../src/lib/filter";

it.each([
	["Lindner Bakery & Café", " CAFE  lindner "],
	["Lindner Bakery & Cafe\u0301", "café"],
	["Cafe Central", "CAFÉ"],
	["Hafenstraße 1", "hafenstrasse"],
	["München", "muenchen"],
	["München", "munchen"],
	["Łódź", "lodz"],
])("%s is found by %s", (text, typed) => {
	expect(finder(typed)(text)).toBe(true);
	expect(new Haystack((row: { text: string }) => row.text).matcher(typed)({ text })).toBe(true);
});

it("needs every word, and keeps the marks that make other letters", () => {
	expect(finder("bakery harbour")("Lindner Bakery")).toBe(false);
	expect(finder("か")("が")).toBe(false);
});
