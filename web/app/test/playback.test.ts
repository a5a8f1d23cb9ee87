import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { RecordedEventSchema } from "../src/gen/recordings_pb";
import { eventKinds, type From, Playback } from "../src/player/playback";

/** An event whose data is one letter. Capitals are parts of snapshots. */
function event(millis: number, letter: string) {
	const kind = letter === letter.toLowerCase() ? eventKinds.screen : eventKinds.snapshot;
	return create(RecordedEventSchema, { millis: BigInt(millis), kind, data: new TextEncoder().encode(letter) });
}

/** Each page is one chunk. A snapshot begins in the second and ends in the third. */
const pages = [[event(0, "a"), event(500, "b")], [event(1000, "S")], [event(1030, "T"), event(1500, "c")], [event(60_000, "d")]];

function player(failing = -1) {
	const stage = {
		shown: "",
		clear: () => {
			stage.shown = "";
		},
		show: async (events: { data: Uint8Array }[]) => {
			stage.shown += events.map((e) => new TextDecoder().decode(e.data)).join("");
		},
		dispose: () => {},
	};
	const read = async (from: From) => {
		const chunk = from.case === "chunk" ? from.value : Number(from.value >= 1000n);
		if (chunk === failing) {
			throw new Error("altered");
		}
		return { events: pages[chunk] ?? [], next: (chunk + 1) % pages.length };
	};
	return { stage, playback: new Playback(61_000, read, stage) };
}

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "performance"] }));
afterEach(() => void vi.useRealTimers());

test("playing skips snapshots, keeps time and stops at the end", async () => {
	const { stage, playback } = player();
	playback.seek(0);
	playback.play();
	await vi.advanceTimersByTimeAsync(2000);
	expect(stage.shown).toBe("abc");
	playback.adjust({ skipsPauses: true });
	await vi.advanceTimersByTimeAsync(3000);
	expect(stage.shown).toBe("abcd");
	expect(playback.progress.get()).toMatchObject({ position: 61_000, playing: false });
});

test("a seek shows its whole snapshot, and only the last of several seeks counts", async () => {
	const { stage, playback } = player();
	playback.seek(61_000);
	playback.seek(1010);
	await vi.advanceTimersByTimeAsync(1);
	expect(stage.shown).toBe("ST");
	expect(playback.progress.get()).toMatchObject({ position: 1010, seeking: false });
});

test("a page that cannot be read stops the replay with its error", async () => {
	const { stage, playback } = player(2);
	playback.seek(0);
	playback.play();
	await vi.advanceTimersByTimeAsync(5000);
	expect(stage.shown).toBe("ab");
	expect(playback.progress.get()).toMatchObject({ playing: false, error: new Error("altered") });
});
