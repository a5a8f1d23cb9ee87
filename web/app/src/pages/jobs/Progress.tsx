import type { ReactElement } from "react";
import type { Job } from "../../gen/job_pb";
import { ringSizes, type StateWord, stageOf } from "../../jobs/state";
import { useText } from "../../text";
import { Icon } from "../../ui/Icon";
import { type JobText, useJobText } from "./text";

/** From what is finished to what has not begun. */
const order: StateWord[] = ["done", "failed", "denied", "offline", "running", "scheduled", "queued", "skipped", "cancelled"];

const countsOf = (job: Pick<Job, "counts">): [StateWord, number][] => order.flatMap((state) => (job.counts[state] ? [[state, job.counts[state]]] : []));

export const countsText = (job: Pick<Job, "counts">, w: JobText): string =>
	countsOf(job)
		.map(([state, n]) => `${n} ${w.states[state]}`)
		.join(", ");

/** Of a colleague's direct job, controllers know only how many machines have not reported. */
const unreportedOf = (job: Job): number => (job.direct ? Object.values(job.counts).reduce((left, n) => left - n, job.targets) : 0);

/** A job's machines by state. */
export function StateBar({ job }: { job: Job }): ReactElement {
	const w = useJobText();
	const unreported = unreportedOf(job);
	const label = [countsText(job, w), unreported > 0 && w.unreported(unreported)].filter(Boolean).join(", ") || "–";
	return (
		<span className="state-bar" role="img" aria-label={label} title={label}>
			{countsOf(job).map(([state, n]) => (
				<span key={state} data-state={state} style={{ flexGrow: n }} />
			))}
			{unreported > 0 && <span style={{ flexGrow: unreported }} />}
		</span>
	);
}

/** The bar with its legend, which filters, and the rings. */
export function Progress({ job, only, set }: { job: Job; only: StateWord | undefined; set: (state: StateWord | undefined) => void }): ReactElement {
	const t = useText();
	const w = useJobText();
	return (
		<div className="stack progress">
			<p>
				<strong className="num">{job.counts.done ?? 0}</strong> {w.doneOf(job.targets)}
				{unreportedOf(job) > 0 && `, ${w.unreported(unreportedOf(job))}`}
			</p>
			<StateBar job={job} />
			<div className="bar" role="group" aria-label={t.common.state}>
				{countsOf(job).map(([state, n]) => (
					<button key={state} type="button" className="btn plain slim num" aria-pressed={only === state} onClick={() => set(only === state ? undefined : state)}>
						<span className="swatch" data-state={state} />
						{n} {w.states[state]}
					</button>
				))}
			</div>
			{job.rings > 1 && <Rings job={job} />}
		</div>
	);
}

function Rings({ job }: { job: Job }): ReactElement {
	const t = useText();
	const w = useJobText();
	const rollout = job.terms?.rollout;
	const sizes = ringSizes(rollout, job.targets - job.kept);
	return (
		<ol className="rings" aria-label={w.rings}>
			{Array.from({ length: Math.min(job.rings, 20) }, (_, i) => {
				const stage = stageOf(job, i + 1);
				const size = sizes.length === job.rings ? sizes[i] : undefined;
				return (
					<li key={i} data-stage={stage}>
						<span className="ring num" aria-hidden="true">
							{stage === "over" ? <Icon name="check" /> : stage === "stopped" ? <Icon name="close" /> : i + 1}
						</span>
						<div>
							<strong>{i === 0 && rollout?.canary ? w.canary : w.ring(i + 1)}</strong>
							<div className="dim small">{[size && t.devices.shown(size, size), w.stages[stage]].filter(Boolean).join(" · ")}</div>
						</div>
					</li>
				);
			})}
		</ol>
	);
}
