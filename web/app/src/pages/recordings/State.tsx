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
