import { fromBinary } from "@bufbuild/protobuf";
import { checkSize, codecPredicted, codecZstd, type Frame, FrameError, maxFrame, readFrame } from "../desk/frame";
import { Picture } from "../desk/paint";
import type { Painting } from "../desk/unpack";
import { Video } from "../desk/video";
import type { RecordedEvent } from "../gen/recordings_pb";
import { ScreenEventSchema } from "../gen/screen_pb";
import { around, Framebuffer } from "./framebuffer";
import { joined, type Stage } from "./playback";

/** The first byte of a display's message. */
const kindEvent = 1;
const kindPart = 2;
/** A flag in the first byte of a film's packet. */
const keyFrame = 1;

/** Replays a desktop on a canvas, with a dot for the pointer. */
export class DesktopStage implements Stage {
	private readonly canvas = document.createElement("canvas");
	private readonly pointer = document.createElement("span");
	private readonly picture = new Picture(this.canvas);
	private framebuffer = new Framebuffer(1, 1);
	private readonly video = new Video();
	private parts: Uint8Array[] = [];
	private partBytes = 0;
	/** The newest picture of a film. It is painted only if no other follows at once. */
	private unpainted: (Painting & { video: VideoFrame }) | undefined;
	/** The canvas shows pixels of a film, which the framebuffer lacks. */
	private showsFilm = false;

	constructor(
		private readonly host: HTMLElement,
		label: string,
		private readonly noVideo: () => void,
	) {
		this.canvas.role = "img";
		this.canvas.ariaLabel = label;
		this.pointer.className = "replay-pointer";
		this.pointer.hidden = true;
		host.append(this.canvas, this.pointer);
	}

	clear(): void {
		this.parts = [];
		this.partBytes = 0;
		this.pointer.hidden = true;
	}

	async show(events: RecordedEvent[]): Promise<void> {
		try {
			for (const { data } of events) {
				await this.message(data[0], data.subarray(1));
			}
		} finally {
			this.paint();
		}
	}

	private async message(kind: number | undefined, body: Uint8Array): Promise<void> {
		if (kind === kindEvent) {
			this.event(body);
			return;
		}
		this.parts.push(body);
		this.partBytes += body.length;
		if (this.partBytes > maxFrame) {
			throw new FrameError(`a frame of more than ${maxFrame} bytes`);
		}
		if (kind === kindPart) {
			return;
		}
		const frame = readFrame(joined(this.parts), this.framebuffer.width, this.framebuffer.height);
		this.parts = [];
		this.partBytes = 0;
		if (frame.codec === codecPredicted) {
			throw new FrameError("a predicted frame in a recording");
		}
		if (frame.codec === codecZstd) {
			this.framebuffer.apply(frame);
			if (frame.complete) {
				this.endFilm();
			}
		} else {
			await this.film(frame);
		}
	}

	private event(body: Uint8Array): void {
		const { event } = fromBinary(ScreenEventSchema, body);
		if (event.case === "ready") {
			checkSize(event.value.width, event.value.height);
			this.endFilm();
			this.video.close();
			this.framebuffer = new Framebuffer(event.value.width, event.value.height);
			this.picture.resize(event.value.width, event.value.height);
		} else if (event.case === "pointer") {
			const x = event.value.x / this.canvas.width;
			const y = event.value.y / this.canvas.height;
			this.pointer.style.left = `${100 * x}%`;
			this.pointer.style.top = `${100 * y}%`;
			this.pointer.hidden = Math.min(x, y) < 0 || Math.max(x, y) > 1;
		}
	}

	private async film(frame: Frame): Promise<void> {
		if (((frame.data[0] ?? 0) & keyFrame) !== 0) {
			this.paint(); // a new film covers what came before it
		}
		const [region] = frame.tiles;
		const video = region && (await this.video.decode(frame.codec, region.w, region.h, frame.data, frame.timeMs).catch(this.noVideo));
		if (video) {
			this.unpainted?.video.close();
			this.unpainted = { ...frame, pixels: undefined, video };
			this.showsFilm = true;
		}
	}

	/** The framebuffer has the whole picture again. */
	private endFilm(): void {
		this.unpainted?.video.close();
		this.unpainted = undefined;
		this.showsFilm = false;
	}

	/** Brings the canvas up to date. Tiles within a film's region come only after its end. */
	private paint(): void {
		if (this.unpainted !== undefined) {
			this.picture.paint(this.unpainted);
			this.unpainted = undefined;
		}
		const changed = this.framebuffer.takeChanged();
		if (changed.length === 0) {
			return;
		}
		const image = new ImageData(new Uint8ClampedArray(this.framebuffer.pixels.buffer), this.framebuffer.width);
		for (const { x, y, w, h } of this.showsFilm ? changed : [changed.reduce(around)]) {
			this.canvas.getContext("2d")?.putImageData(image, 0, 0, x, y, w, h);
		}
	}

	dispose(): void {
		this.video.close();
		this.host.replaceChildren();
	}
}
