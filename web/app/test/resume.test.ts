import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { Position } from "../src/term/position";

const at = (input: number, output = 0) => ({ terminal: "t", generation: 1, input, output, modes: "" });

function messages(p: Position): Buffer[] {
	const next = p.next();
	return next === undefined ? [] : [Buffer.from(next), ...messages(p)];
}
const texts = (p: Position): string[] => messages(p).map(String);

/** Has sent "abcdef" to a terminal that had 100 bytes of input before. */
function sent(): Position {
	const p = new Position();
	p.attach(at(100));
	p.type(Buffer.from("abcdef"));
	messages(p);
	return p;
}

describe("a terminal's position", () => {
	it("resends what the node took and the device lacks, with later keys, in one message", () => {
		const p = sent();
		p.took(6);
		p.type(Buffer.from("g"));
		p.type(Buffer.from("h"));
		expect(p.attach(at(102))).toEqual({ inputLost: false, outputLost: false });
		expect(texts(p)).toEqual(["cdefgh"]);
	});
	it("sends what was typed during a takeover", () => {
		const p = new Position();
		p.type(Buffer.from("ls"));
		expect(p.attach(at(5e9, 7e9))).toEqual({ inputLost: false, outputLost: false });
		expect([texts(p), p.output]).toEqual([["ls"], 7e9]);
	});
	it.each([103, 106])("resends nothing after a discard, if the device has %d", (input) => {
		const p = sent();
		p.type(Buffer.from("reboot\r"));
		p.discard();
		p.type(Buffer.from("x"));
		expect(p.attach(at(input)).inputLost).toBe(false);
		expect(texts(p)).toEqual(["x"]);
	});
	it.each([0, 99, 107, 2 ** 50])("drops its input if the device claims %d, and goes on from there", (input) => {
		const p = sent();
		expect(p.attach(at(input)).inputLost).toBe(true);
		p.type(Buffer.from("xy"));
		expect(texts(p)).toEqual(["xy"]);
		p.attach(at(input + 1));
		expect(texts(p)).toEqual(["y"]);
	});
	it("notices dropped output", () => {
		const p = sent();
		p.output += 10;
		expect(p.attach(at(106, 10)).outputLost).toBe(false);
		expect(p.attach(at(106, 11)).outputLost).toBe(true);
	});
	it("delivers long pastes exactly once through 200 cuts, within the node's limits", () => {
		let seed = 1;
		const random = (below: number): number => (seed = (seed * 48_271) % 2_147_483_647) % below;
		const text = randomBytes(4 << 20);
		const p = new Position();
		const arrived: Buffer[] = [];
		let has = 0;
		for (let cut = 0, typed = 0; cut < 200; cut++) {
			expect(p.attach(at(has)).inputLost).toBe(false);
			const parts = messages(p);
			const out = Buffer.concat(parts);
			expect(parts.every((m) => m.length <= 64 << 10) && out.length < 1 << 20).toBe(true);
			const n = random(out.length + 1);
			arrived.push(out.subarray(0, n));
			has += n;
			p.took(Math.min(out.length, n + (256 << 10)));
			p.type(text.subarray(typed, (typed += cut === 0 ? 2 << 20 : random(100_000))));
		}
		expect(Buffer.concat(arrived).equals(text)).toBe(true);
	}, 120_000);
});
