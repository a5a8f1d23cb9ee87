import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { FrameError, glance } from "../src/desk/frame";
import { PredictedDecoder } from "../src/desk/predict";
import { type Painting, Unpacker } from "../src/desk/unpack";
import { frame } from "./made";

const tiles = [
	{ x: 0, y: 0, w: 64, h: 40 },
	{ x: 0, y: 0, w: 1, h: 9 },
	{ x: 0, y: 0, w: 23, h: 17 },
];

const nextRandom = (state: number): number => (Math.imul(state, 1664525) + 1013904223) >>> 0;

/** The pixels of sample frame n, as the device's test computes them. */
function samplePixels(n: number): Int32Array {
	const pixels: number[] = [];
	let state = n;
	for (const { w, h } of tiles) {
		for (let y = 0; y < h; y++) {
			for (let x = 0; x < w; x++) {
				state = nextRandom(state);
				let colour = state >>> 8;
				if (y % 20 < 12 && state >>> 26 !== 0) {
					colour = (((x % 7) * (y % 5)) % 3) * 0x7f5030;
				} else if ([12, 13, 14].includes(y % 20)) {
					colour = 0xffffff;
				} else if (y % 20 < 19) {
					colour = x * 0x030201 + y * 0x000305 + (state >>> 30);
				}
				pixels.push(colour | 0xff000000);
			}
		}
	}
	return new Int32Array(pixels);
}

const file = readFileSync(new URL("../../../session/screen/tiles/predict/testdata/frames.bin", import.meta.url));
const first = new Uint8Array(file.subarray(2, 2 + file.readUInt16LE(0)));
const second = new Uint8Array(file.subarray(4 + first.length));
const area = samplePixels(0).length;

const predictedFrame = (data: Uint8Array): Uint8Array => frame({ codec: 3, tiles: tiles.map((t) => [t.x, t.y, t.w, t.h]), data: [...data] });

describe("predicted frames", () => {
	it("decode to what the device encoded, and begin anew with each picture", () => {
		const paintings: Painting[] = [];
		const fail = (why: unknown): never => expect.unreachable(String(why));
		const unpacker = new Unpacker((p) => paintings.push(p), fail, fail);
		for (let picture = 0; picture < 2; picture++) {
			unpacker.begin(64, 64);
			unpacker.add(predictedFrame(first));
			unpacker.add(predictedFrame(second));
		}
		expect(paintings.map((p) => new Int32Array(p.pixels!.buffer))).toEqual([0, 1, 0, 1].map(samplePixels));
	});

	it("all go to the worker, however small they are", () => {
		expect(glance(predictedFrame(first))).toMatchObject({ small: false, weight: 4 * area });
	});

	it("are rejected if they are cut, too long or have a wide tile", () => {
		const out = new Int32Array(area);
		expect(() => new PredictedDecoder().decode(first.subarray(0, -1), tiles, out)).toThrow("ends before");
		expect(() => new PredictedDecoder().decode(new Uint8Array([...first, 0]), tiles, out)).toThrow("bytes after");
		expect(() => new PredictedDecoder().decode(first, [{ x: 0, y: 0, w: 65, h: 1 }], out)).toThrow("wide");
	});

	it("cause no other error than a FrameError, whatever the bytes", () => {
		const predictor = new PredictedDecoder();
		let state = 1;
		for (let round = 0; round < 500; round++) {
			state = nextRandom(state);
			const bytes = first.slice();
			bytes[(state >>> 8) % bytes.length] = state >>> 24;
			try {
				predictor.decode(bytes, tiles, new Int32Array(area));
			} catch (e) {
				expect(e).toBeInstanceOf(FrameError);
			}
		}
	});
});
