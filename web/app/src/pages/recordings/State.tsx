import type { ReactElement } from "react";
import type { Recording } from "../../gen/recordings_pb";
import { word } from "../../text/word";
import { Badge } from "../../ui/parts";
import { useText } from "./text";

/** A recording's state, or "locked" where this machine has no key for it. */
export const stateOf = (r: Recording): string => (r.locked ? "locked" : r.state);

export function toneOf(r: Recording): "ok" | "warn" | "bad" {
	if (r.state === "altered") {
		return "bad";
	}
	return stateOf(r) === "complete" ? "ok" : "warn";
}

export function State({ recording }: { recording: Recording }): ReactElement {
	return <Badge tone={toneOf(recording)}>{word(useText().recordings.states, stateOf(recording))}</Badge>;
}

/** A time within a recording: 1:05, or 2:01:05. */
export function playTime(millis: number | bigint): string {
	const seconds = Math.floor(Number(millis) / 1000);
	const minutes = Math.floor(seconds / 60);
	const two = (n: number): string => String(n % 60).padStart(2, "0");
	return minutes < 60 ? `${minutes}:${two(seconds)}` : `${Math.floor(minutes / 60)}:${two(minutes)}:${two(seconds)}`;
}
