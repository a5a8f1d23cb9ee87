import type { ReactElement } from "react";

/** A bar for a ratio. It only illustrates: the number stands beside it. */
export function Meter({ ratio }: { ratio: number }): ReactElement {
	return (
		<span className={`meter ${ratio >= 0.95 ? "bad" : ratio > 0.8 ? "warn" : ""}`} aria-hidden="true">
			<span style={{ width: `${Math.min(Math.max(ratio, 0), 1) * 100}%` }} />
		</span>
	);
}
