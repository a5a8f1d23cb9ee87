import type { ReactElement } from "react";
import { useLanguage } from "../lib/settings";
import { dayAndMinute } from "../lib/time";
import { useText } from "../text";
import { Button } from "../ui/parts";
import { lengths, type Period, scaled, shifted, showsPeaks } from "./period";

/** Chooses the period. Its buttons do for keys and fingers what dragging does for a mouse. */
export function PeriodBar({ period, set, now, shortened }: { period: Period; set: (p: Period) => void; now: () => number; shortened: boolean }): ReactElement {
	const t = useText().charts;
	const language = useLanguage();
	const { end, length } = period;
	return (
		<div className="bar">
			<div className="segments" role="group" aria-label={t.period}>
				{(Object.keys(lengths) as (keyof typeof lengths)[]).map((name) => (
					<button key={name} type="button" aria-pressed={end === 0 && length === lengths[name]} onClick={() => set({ length: lengths[name], end: 0 })}>
						{t.lengths[name]}
					</button>
				))}
			</div>
			<div className="bar">
				<Button icon="left" aria-label={t.earlier} onClick={() => set(shifted(period, -0.5, now()))} />
				<Button icon="minus" aria-label={t.zoomOut} onClick={() => set(scaled(period, 2, now()))} />
				<Button icon="plus" aria-label={t.zoomIn} onClick={() => set(scaled(period, 0.5, now()))} />
				<Button icon="right" aria-label={t.later} disabled={end === 0} onClick={() => set(shifted(period, 0.5, now()))} />
			</div>
			<span className="dim small" role="status">
				{shortened && `${t.shortened} `}
				{end === 0 ? <span className="hide-m">{t.drag}</span> : `${dayAndMinute(end - length, language)} – ${dayAndMinute(end, language)}.`}{" "}
				{showsPeaks(period) && t.peaks}
			</span>
		</div>
	);
}
