import type { Copy, Frame, Tile } from "../desk/frame";
import { Zstd } from "../desk/zstd";

/**
 * A picture in memory, which takes lossless frames. A seek applies hundreds of them, and a canvas
 * would copy all of itself for each one that scrolls.
 */
export class Framebuffer {
	readonly pixels: Uint32Array<ArrayBuffer>;
	/** What has changed since takeChanged. */
	private changed: Tile[] = [];
	private readonly zstd = new Zstd();

	/** It begins black. */
	constructor(
		readonly width: number,
		readonly height: number,
	) {
		const [black = 0] = new Uint32Array(Uint8Array.of(0, 0, 0, 255).buffer);
		this.pixels = new Uint32Array(width * height).fill(black);
	}

	/** frame has to come from readFrame, for this size. */
	apply(frame: Frame): void {
		for (const copy of frame.copies) {
			this.copy(copy);
		}
		const fresh = new Uint32Array(frame.raw / 4);
		if (frame.raw > 0) {
			this.zstd.unpack(frame.data, new Uint8Array(fresh.buffer));
		}
		let at = 0;
		for (const tile of frame.tiles) {
			for (let row = 0; row < tile.h; row++) {
				this.pixels.set(fresh.subarray(at, at + tile.w), (tile.y + row) * this.width + tile.x);
				at += tile.w;
			}
			this.changed.push(tile);
		}
	}

	/** Rows go in the order in which none is overwritten before it is read. */
	private copy({ sx, sy, w, h, dx, dy }: Copy): void {
		for (let i = 0; i < h; i++) {
			const row = dy <= sy ? i : h - 1 - i;
			const from = (sy + row) * this.width + sx;
			this.pixels.copyWithin((dy + row) * this.width + dx, from, from + w);
		}
		this.changed.push({ x: dx, y: dy, w, h });
	}

	takeChanged(): Tile[] {
		return this.changed.splice(0);
	}
}

/** The smallest rectangle around two. */
export function around(a: Tile, b: Tile): Tile {
	const x = Math.min(a.x, b.x);
	const y = Math.min(a.y, b.y);
	return { x, y, w: Math.max(a.x + a.w, b.x + b.w) - x, h: Math.max(a.y + a.h, b.y + b.h) - y };
}
