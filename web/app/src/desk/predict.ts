import { FrameError, type Tile } from "./frame";

// The format is that of session/screen/tiles/predict, which explains it. The names are the same.

const maxWidth = 64;
const wideBits = 18;
const narrowBits = 14;
const hashA = 0x9e3779b1 | 0;
const hashB = 0x85ebca6b | 0;
const hashC = 0xc2b2ae35 | 0;
const columnShift = 6;
const upperShift = 8;
const leftShift = 16;
const colourMask = 0xffffff;
const maxConfidence = 15;

const minRange = 1 << 16;
const codeBytes = 3;
const certain = 1 << 15;
const adaptShift = 5;

// All probabilities are in one array. These are the offsets of its tables.
const rowRepeats = 0;
const wideHits = rowRepeats + 2;
const narrowHits = wideHits + 16 * 8;
const isLonger = narrowHits + 16 * 2;
const nextBit = isLonger + 3 * 9 * 8;
const probabilityCount = nextBit + 3 * 9 * 128;

const checkBits = (hash: number): number => (hash >>> 10) & 15;
const confidenceOf = (slot: number): number => (slot >>> 24) & maxConfidence;
const matchHash = (slot: number, hash: number): number => (slot >>> 28 === checkBits(hash) ? slot : 0);

function learnColour(slot: number, hash: number, colour: number): number {
	const check = checkBits(hash) << 28;
	const confidence = confidenceOf(slot);
	if ((slot & colourMask) === colour) {
		return check | (Math.min(confidence + 1, maxConfidence) << 24) | colour;
	}
	if (confidence > 1) {
		return check | ((confidence >> 1) << 24) | (slot & colourMask);
	}
	return check | (1 << 24) | colour;
}

/**
 * Decodes the predicted frames of one picture, all of them and in order. Whatever the bytes are, it
 * does bounded work for each pixel, and throws nothing but a FrameError.
 */
export class PredictedDecoder {
	private readonly wide = new Int32Array(1 << wideBits);
	private readonly narrow = new Int32Array(1 << narrowBits);
	private readonly probabilities = new Uint16Array(probabilityCount).fill(certain / 2);
	/** The tile's latest row, and the rolling hash of each of its columns. */
	private readonly row = new Int32Array(maxWidth);
	private readonly columns = new Int32Array(maxWidth + 1);

	private bytes: Uint8Array = new Uint8Array(0);
	private read = 0;
	private width = 0;
	private offset = 0;

	/** Fills out, which has an element for each pixel of the tiles, with R G B 255. */
	decode(bytes: Uint8Array, tiles: Tile[], out: Int32Array): void {
		this.bytes = bytes;
		this.read = 0;
		this.offset = 0;
		this.width = 1;
		for (let i = 0; i < codeBytes; i++) {
			this.shiftByte();
		}

		let at = 0;
		for (const { w, h } of tiles) {
			if (w > maxWidth) {
				throw new FrameError(`a predicted tile that is ${w} pixels wide`);
			}
			this.decodeTile(out, at, w, h);
			at += w * h;
		}

		if (this.read !== bytes.length) {
			throw new FrameError("bytes after the last pixel");
		}
	}

	private decodeTile(out: Int32Array, at: number, width: number, height: number): void {
		const { row, columns } = this;
		row.fill(0);
		columns.fill(0);

		let repeats = 0;
		for (let y = 0; y < height; y++) {
			repeats = this.decodeBit(rowRepeats + repeats);
			if (repeats === 0) {
				this.decodeRow(width);
			}
			for (let x = 0; x < width; x++) {
				const colour = row[x]!;
				columns[x] = (columns[x]! << columnShift) + (Math.imul(colour, hashA) >>> 16);
				out[at++] = colour | ~colourMask;
			}
		}
	}

	/** Replaces the row above with the next. */
	private decodeRow(width: number): void {
		const { row, columns, wide } = this;
		let upper = Math.imul(columns[0]!, hashB) >>> 16;
		let left = 0;
		let west = row[0]!;
		let northWest = west;
		let misses = 0;

		for (let x = 0; x < width; x++) {
			const north = row[x]!;
			upper = ((upper << upperShift) + (Math.imul(columns[x + 1]!, hashB) >>> 16)) | 0;
			const hash = (Math.imul(upper, hashC) + Math.imul(left, hashB)) | 0;
			const index = hash >>> (32 - wideBits);
			const known = matchHash(wide[index]!, hash);
			let colour = known & colourMask;

			let hit = 0;
			if (known !== 0) {
				const situation = (colour === west ? 1 : 0) | (colour === north ? 2 : 0) | (misses === 0 ? 0 : 4);
				hit = this.decodeBit(wideHits + 8 * confidenceOf(known) + situation);
			}
			if (hit === 0) {
				colour = this.decodeByNarrowContext(west, north, northWest, known);
			}

			wide[index] = learnColour(known, hash, colour);
			row[x] = colour;
			misses = ((misses << 1) | (1 - hit)) & 3;
			left = (left << leftShift) | (Math.imul(colour, hashA) >>> 16);
			west = colour;
			northWest = north;
		}
	}

	private decodeByNarrowContext(west: number, north: number, northWest: number, failed: number): number {
		let hash = Math.imul(Math.imul(Math.imul(west, hashA) + north, hashB) + northWest, hashC);
		if (failed !== 0) {
			hash = Math.imul(hash + (failed & colourMask) + 1, hashA);
		}
		const index = hash >>> (32 - narrowBits);
		const known = matchHash(this.narrow[index]!, hash);

		let hit = 0;
		if (known !== 0) {
			hit = this.decodeBit(narrowHits + 2 * confidenceOf(known) + (failed === 0 ? 0 : 1));
		}
		const colour = hit === 1 ? known & colourMask : this.decodeByDifferences(west, north, northWest);

		this.narrow[index] = learnColour(known, hash, colour);
		return colour;
	}

	private decodeByDifferences(westColour: number, northColour: number, northWestColour: number): number {
		let colour = 0;
		let greenDifference = 0;
		let length = 0;

		for (let channel = 0; channel < 3; channel++) {
			const isGreen = channel === 0;
			const shift = isGreen ? 8 : 16 * (channel - 1);
			const west = (westColour >> shift) & 255;
			const north = (northColour >> shift) & 255;
			const northWest = (northWestColour >> shift) & 255;
			const low = Math.min(west, north);
			const high = Math.max(west, north);
			const estimate = Math.min(Math.max(west + north - northWest, low), high) + greenDifference;
			if (isGreen) {
				length = 32 - Math.clz32(Math.max(high, northWest) - Math.min(low, northWest));
			}

			const zigzag = this.decodeZigzag(channel, length);
			const difference = (zigzag >> 1) ^ -(zigzag & 1);
			length = 32 - Math.clz32(zigzag);
			colour |= ((estimate + difference) & 255) << shift;
			if (isGreen) {
				greenDifference = difference;
			}
		}
		return colour;
	}

	private decodeZigzag(channel: number, expectedLength: number): number {
		const lengths = isLonger + 8 * (9 * channel + expectedLength);
		let length = 0;
		while (length < 8 && this.decodeBit(lengths + length) === 1) {
			length++;
		}

		const bits = nextBit + 128 * (9 * channel + length);
		let value = Math.min(length, 1);
		for (let i = 1; i < length; i++) {
			value = (value << 1) | this.decodeBit(bits + value);
		}
		return value;
	}

	/** Decodes one decision with the probability at that index, and adapts the probability. */
	private decodeBit(index: number): number {
		const likelihood = this.probabilities[index]!;
		const split = Math.imul(this.width >> 8, certain - likelihood) >> 7;
		const bit = this.offset >= split ? 1 : 0;
		if (bit === 1) {
			this.width -= split;
			this.offset -= split;
			this.probabilities[index] = likelihood + ((certain - likelihood) >> adaptShift);
		} else {
			this.width = split;
			this.probabilities[index] = likelihood - (likelihood >> adaptShift);
		}

		while (this.width < minRange) {
			this.shiftByte();
		}
		return bit;
	}

	private shiftByte(): void {
		if (this.read === this.bytes.length) {
			throw new FrameError("a frame that ends before its last pixel");
		}
		this.width <<= 8;
		this.offset = (this.offset << 8) | this.bytes[this.read++]!;
	}
}
