import type { ReactElement } from "react";
import type { Tone } from "./parts";

/** A bar for a ratio. It only illustrates: the number stands beside it. Unless it is given a tone, a full one is bad. */
export function Meter({ ratio, tone }: { ratio: number; tone?: Tone }): ReactElement {
	return (
		<span className={`meter ${tone ?? (ratio >= 0.95 ? "bad" : ratio > 0.8 ? "warn" : "")}`} aria-hidden="true">
			<span style={{ width: `${Math.min(Math.max(ratio, 0), 1) * 100}%` }} />
		</span>
	);
}
