import { t } from "./text";

/** The browsers of phones and tablets cannot capture the screen. */
export const source = "getDisplayMedia" in (navigator.mediaDevices ?? {}) && !navigator.userAgent.includes("Android") ? "screen" : "camera";

/** Opens the browser's own picker. It has to be called directly from a click. */
export async function capture(): Promise<MediaStreamTrack | null> {
	const stream =
		source === "screen"
			? await navigator.mediaDevices.getDisplayMedia({ video: { displaySurface: "monitor", frameRate: 15 } })
			: await navigator.mediaDevices.getUserMedia({ video: { facingMode: "environment", width: 1280 } });
	const [track = null] = stream.getVideoTracks();
	if (track !== null) {
		track.contentHint = "detail"; // a slow link then costs frames instead of sharpness
	}
	return track;
}

/** What to do about an error of capture. A system's refusal has the same name as a person's. */
export function explain(error: unknown): string {
	return error instanceof DOMException && error.name === "NotAllowedError" ? t[source].refused : t[source].failed;
}
