import "./browser";
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { read, showDate, showMoney, typedForm } from "../src/lib/stored";
import { registerTexts } from "../src/text/register";

describe.each(["en", "de"] as const)("in %s", (l) => {
	it.each([
		["money", "27,83", "CHF 27.83"],
		["money", "27.83", "CHF 27.83"],
		["money", "1.299,5 €", "EUR 1299.50"],
		["money", "£1,299.00", "GBP 1299.00"],
		["money", "usd 1 299", "USD 1299.00"],
		["money", "1'299.95", "CHF 1299.95"],
		["money", "1.000.000", "CHF 1000000.00"],
		["money", "-€5", "EUR -5.00"],
		["money", "90071992547409.93", "CHF 90071992547409.93"],
		["date", "2026-04-03", "2026-04-03"],
		["date", "3.4.26", "2026-04-03"],
		["date", "3. März 2026", "2026-03-03"],
		["date", "April 3, 2026", "2026-04-03"],
		["date", "13/04/2026", "2026-04-13"],
		["period", "6 Wochen", "6 weeks"],
		["period", "1 year", "1 year"],
		["number", "007", "7"],
		["date", " ", ""],
	])("the %s %s is %s", (type, typed, stored) => expect(read(type, typed, l, "CHF")).toBe(stored));

	it.each([
		["money", "EUR"],
		["money", "1,2,3"],
		["money", "12.34.56"],
		["money", "1e3"],
		["money", "0,005"],
		["money", "5 € 3 $"],
		["date", "31.2.2026"],
		["date", "3 Foo 2026"],
		["date", "4.2026"],
		["period", "3"],
		["number", "1,5"],
		["number", "-1"],
	])("the %s %s is refused", (type, typed) => expect(read(type, typed, l, "CHF")).toBeUndefined());

	it("what a form offers is read back as it was", () => {
		const dates = Array.from({ length: 366 }, (_, i) => new Date(Date.UTC(2028, 0, 1 + i)).toISOString().slice(0, 10));
		const money = ["EUR 0.00", "EUR 27.83", "USD -1299.00", "JPY 1234567.00", "KWD 1.234", "KWD 1234.567"];
		for (const [type, values] of Object.entries({ date: dates, money, period: ["1 day", "1000 days", "1 month", "3 months"] })) {
			expect(values.map((stored) => read(type, typedForm(type, stored, l), l, "CHF"))).toEqual(values);
		}
	});
});

it("the language decides only what is ambiguous, and nothing is guessed", () => {
	expect(["1.299", "1,299"].map((typed) => read("money", typed, "de", "EUR"))).toEqual(["EUR 1299.00", undefined]);
	expect(["1.299", "1,299"].map((typed) => read("money", typed, "en", "EUR"))).toEqual([undefined, "EUR 1299.00"]);
	expect([read("date", "03/04/2026", "de", ""), read("date", "03/04/2026", "en", "")]).toEqual(["2026-04-03", undefined]);
});

it("values are shown in the language, and what is not in the stored form stays as it is", () => {
	expect([showMoney("EUR 1299.00", "de"), showMoney("EUR 1299.00", "en"), showDate("2026-04-03", "de")]).toEqual(["1.299,00\u00a0€", "€1,299.00", "03.04.2026"]);
	expect([showMoney("[erased]", "en"), showDate("2026-13-45", "en")]).toEqual(["[erased]", "2026-13-45"]);
});

it("every field and choice of the node has a word", () => {
	const source = readFileSync(new URL("../../../feature/register/book/table.go", import.meta.url), "utf8");
	const { fields, choices } = registerTexts.en.register;
	const keys = [...source.matchAll(/\b(?:field|choiceField|linkField)\("(\w+)"/g)].map((m) => m[1] ?? "");
	const words = [...source.matchAll(/\bchoiceField\("\w+",([^)]+)\)/g)].flatMap((m): string[] => JSON.parse(`[${m[1]}]`));
	expect(Math.min(keys.length, words.length)).toBeGreaterThan(40);
	expect([...keys.filter((key) => !(key in fields)), ...words.filter((word) => !(word in choices))]).toEqual([]);
});
