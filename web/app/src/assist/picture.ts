import { element } from "./dom";
import { t } from "./text";

/** The shared picture, with the technician's pointer as a ring on it. */
export class Picture {
	readonly video = element("video", { autoplay: true, muted: true, playsInline: true, ariaLabel: t.picture });
	private readonly ring = element("div", { className: "ring", hidden: true });
	readonly view = element("div", { className: "picture" }, this.video, this.ring);

	show(track: MediaStreamTrack | null): void {
		this.video.srcObject = track && new MediaStream([track]);
	}

	/** Anything but two fractions hides the ring. */
	point(pointer: unknown): void {
		const [x, y]: unknown[] = Array.isArray(pointer) ? pointer : [];
		this.ring.hidden = true;
		if (isFraction(x) && isFraction(y)) {
			this.ring.hidden = false;
			this.ring.style.left = `${x * 100}%`;
			this.ring.style.top = `${y * 100}%`;
		}
	}
}

const isFraction = (value: unknown): value is number => typeof value === "number" && value >= 0 && value <= 1;
