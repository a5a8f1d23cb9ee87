import { type ReactElement, useMemo, useRef, useState } from "react";
import { api } from "../api/clients";
import { usePolled } from "../api/polled";
import type { Device } from "../gen/local_pb";
import { useText } from "../text";
import { Answer } from "../ui/Answer";
import { Card, Empty, Note } from "../ui/parts";
import { Chart } from "./Chart";
import { expressionsOf, panels, plotsOf, startOf } from "./panels";
import { between, covering, showsPeaks } from "./period";
import { PeriodBar } from "./PeriodBar";

/** The history of one machine, or of several side by side, over one period. */
export default function Charts(props: {
	machines: Device[];
	/** When the machine, which is off, was last heard of. */
	lastSeen?: number;
	/** Only the first two charts. */
	brief?: boolean;
}): ReactElement {
	const t = useText();
	const { machines, lastSeen, brief } = props;
	const [period, setPeriod] = useState(() => covering(lastSeen ? Date.now() - lastSeen : 0));
	const shown = brief ? panels.slice(0, 2) : panels;
	const expressions = shown.flatMap((p) => expressionsOf(p, machines, period));
	const skew = useRef(0); // of the controller's clock against the browser's
	const now = (): number => Date.now() + skew.current;
	const history = usePolled(
		["history", expressions, period],
		async (call) => {
			const answer = await api.query.query({ expressions, rangeMs: BigInt(period.length), end: BigInt(period.end) }, call);
			if (period.end === 0) {
				skew.current = Number(answer.start) + (answer.points - 1) * Number(answer.stepMs) - Date.now();
			}
			return { answer, shown, machines, period };
		},
		{ every: period.end !== 0 || showsPeaks(period) ? 60_000 : 5000, keep: true },
	);
	const { data } = history;
	const plots = useMemo(() => (data === undefined ? [] : plotsOf(data.answer, data.shown, data.machines, t)), [data, t]);
	const joined = Math.min(...machines.map((d) => Number(d.joined) * 1000));
	return (
		<div className="stack">
			<PeriodBar period={period} set={setPeriod} now={now} />
			<Answer of={history}>
				{({ answer, period: drawn }) => (
					<>
						{[...new Set(answer.results.flatMap((r) => r.warnings))].map((warning) => (
							<Note key={warning} tone="warn">
								{warning}
							</Note>
						))}
						{plots.length === 0 && (
							<Card flush>
								<Empty icon="compare" title={t.charts.none}>
									{t.charts.noneHint}
								</Empty>
							</Card>
						)}
						<div className="cards">
							{plots.map((plot) => (
								<Chart key={plot.panel.name} plot={plot} start={startOf(plots, drawn, joined)} zoom={(from, to) => setPeriod(between(from, to, now()))} />
							))}
						</div>
					</>
				)}
			</Answer>
		</div>
	);
}
