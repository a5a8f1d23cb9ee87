import type { ReactElement } from "react";
import type { Recording } from "../../gen/recordings_pb";
import { word } from "../../text/word";
import { Badge } from "../../ui/parts";
import type { Words } from "./en";
import { useText } from "./text";

/** A recording's state, or "locked" where this machine has no key for it. */
export const stateOf = (r: Recording): string => (r.locked ? "locked" : r.state);

export function toneOf(r: Recording): "ok" | "warn" | "bad" {
	if (r.state === "altered") {
		return "bad";
	}
	return stateOf(r) === "complete" && r.omittedInput === 0n ? "ok" : "warn";
}

/** Names the technician, and the colleague whose work they were shown. */
export function whoOf(r: Recording, w: Words["recordings"]): string {
	if (r.watches !== "") {
		return w.watching(r.technician, r.watches);
	}
	return r.takenFrom !== "" ? w.after(r.technician, r.takenFrom) : r.technician;
}

/** A list has not read the recording, so it shows none in green. */
export function State({ recording }: { recording: Recording }): ReactElement {
	const tone = toneOf(recording);
	const w = useText().recordings;
	return (
		<>
			<Badge tone={tone === "ok" ? undefined : tone}>{word(w.states, stateOf(recording))}</Badge>
			{recording.omittedInput > 0n && <div className="small dim">{w.withoutInput}</div>}
		</>
	);
}
