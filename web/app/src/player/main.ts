// Plays the desktop in a page that feature/recordings/export_desktop.go has written.
import { fromBinary } from "@bufbuild/protobuf";
import { base64Decode } from "@bufbuild/protobuf/wire";
import { element } from "../assist/dom";
import { type ReadRecordingResponse, ReadRecordingResponseSchema } from "../gen/recordings_pb";
import { lasted } from "../lib/time";
import { DesktopStage } from "./desktop";
import { type From, Playback } from "./playback";

const style = `
	:root { color-scheme: light dark; font-family: system-ui, sans-serif }
	h1 { font-size: 1.2rem; overflow-wrap: anywhere }
	.controls { display: flex; flex-wrap: wrap; gap: 0.75rem; align-items: center }
	.controls > input { flex: 1 }
	.stage { position: relative; width: fit-content }
	canvas { display: block; max-width: 100% }
	.replay-pointer { position: absolute; padding: 5px; margin: -7px; border: 2px solid white; border-radius: 50%; background: red }`;

const chunks = [...document.querySelectorAll<HTMLElement>("script[data-from]")];

function seekPointBefore(millis: bigint): number {
	const index = chunks.findLastIndex(({ dataset }) => dataset.seek === "true" && Number(dataset.from) <= millis);
	return Math.max(index, 0);
}

function readChunk(from: From): Promise<ReadRecordingResponse> {
	const index = from.case === "chunk" ? from.value : seekPointBefore(from.value);
	const page = fromBinary(ReadRecordingResponseSchema, base64Decode(chunks[index]?.textContent ?? ""));
	page.next = index + 1 < chunks.length ? index + 1 : 0;
	return Promise.resolve(page);
}

function makeControls(playback: Playback, length: number): HTMLElement {
	const toggle = element("button", {});
	const slider = element("input", { type: "range", max: String(Math.ceil(length / 1000)), ariaLabel: "Position" });
	const clock = element("span", {});
	const speed = element("select", { ariaLabel: "Speed" }, ...["1", "2", "4", "8"].map((value) => element("option", { value }, `${value}×`)));
	const skip = element("input", { type: "checkbox" });

	toggle.addEventListener("click", () => (playback.progress.get().playing ? playback.pause() : playback.play()));
	slider.addEventListener("input", () => playback.seek(1000 * Number(slider.value)));
	speed.addEventListener("change", () => playback.adjust({ speed: Number(speed.value) }));
	skip.addEventListener("change", () => playback.adjust({ skipsPauses: skip.checked }));

	playback.progress.subscribe(() => {
		const { playing, position } = playback.progress.get();
		const label = playing ? "Pause" : "Play";
		if (toggle.textContent !== label) {
			toggle.textContent = label; // replacing the text under the pointer would lose a click
		}
		slider.value = String(Math.ceil(position / 1000));
		clock.textContent = `${lasted(position)} / ${lasted(length)}`;
	});
	return element("div", { className: "controls" }, toggle, slider, clock, speed, element("label", {}, skip, " Skip pauses"));
}

function showPlayer(main: HTMLElement): void {
	const length = Number(main.dataset.millis);
	const warning = element("p", { role: "alert" });
	const warn = (text: string): void => warning.replaceChildren(text);
	const damaged = "A part of this file is missing or damaged. Ask for another copy.";
	if (chunks.length !== Number(main.dataset.chunks)) {
		warn(damaged);
	}

	const host = element("div", { className: "stage" });
	const stage = new DesktopStage(host, "The recorded screen", () => warn("This browser leaves out the parts that were recorded as video. Try Chrome or Firefox."));
	const playback = new Playback(length, readChunk, stage);
	playback.progress.subscribe(() => {
		if (playback.progress.get().error !== null) {
			warn(damaged);
		}
	});

	main.append(element("style", {}, style), makeControls(playback, length), warning, host);
	playback.seek(0);
	playback.play();
}

showPlayer(document.querySelector("main") ?? document.body);
