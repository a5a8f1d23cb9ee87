import type { ReactElement } from "react";
import { useJobs, useOutage } from "../api/jobs";
import type { Alert } from "../gen/alert_pb";
import { href, hrefWith } from "../lib/router";
import { useJobText } from "../text/jobs";
import { Answer } from "../ui/Answer";
import { NodeText } from "../ui/NodeText";
import { Card, Name, Time } from "../ui/parts";
import { JobBadge, StateBadge } from "./parts";
import { stateWord, titleOf } from "./state";

/** A machine's newest jobs, with what became of each there. */
export function RecentJobs({ device }: { device: string }): ReactElement {
	const w = useJobText();
	const outage = useOutage();
	return (
		<Card title={w.recent} actions={<a href={hrefWith("jobs", { device })}>{w.allJobs}</a>} flush>
			<Answer of={useJobs({ device, limit: 5 })} rows={2}>
				{(list) => (
					<>
						{list.jobs.length === 0 ? (
							<p className="pad dim">{list.warning === "" ? w.noneHere : w.noneKnown}</p>
						) : (
							<ul className="log">
								{list.jobs.map((job) => {
									const run = list.results.find((r) => r.job === job.id);
									return (
										<li key={job.id}>
											<span className="say">
												{run ? <StateBadge state={stateWord(run.state)} /> : <JobBadge job={job} />}
												<a className="name" href={href("jobs", job.id)}>
													<Name>{titleOf(job, w)}</Name>
												</a>
											</span>
											<span className="dim small">
												<Time ms={Number(run?.started || job.created)} />
											</span>
										</li>
									);
								})}
							</ul>
						)}
						{list.warning !== "" && <footer>{outage ? w.outage : <NodeText text={list.warning} />}</footer>}
					</>
				)}
			</Answer>
		</Card>
	);
}

/** The runs that an alert has started. */
export function Remediations({ alert }: { alert: Alert }): ReactElement | null {
	const w = useJobText();
	const list = useJobs({ remediations: true }).data; // one for all alerts
	// An alert has the same id each time it fires. Clocks differ a little.
	const slack = 60_000n;
	const during = (time: bigint): boolean => time === 0n || (time > alert.since - slack && (alert.resolvedAt === 0n || time < alert.resolvedAt + slack));
	const shown = list?.results.filter((r) => r.alert === alert.id && during(r.started || r.ended)).slice(0, 3) ?? [];
	if (list === undefined || shown.length === 0) {
		return null;
	}
	return (
		<ul className="small">
			{shown.map((r) => {
				const job = list.jobs.find((j) => j.id === r.job);
				return (
					<li key={`${r.job} ${r.node} ${r.run}`} className="bar dim">
						{w.remediation}
						<a href={href("jobs", r.job)}>
							<Name>{job ? titleOf(job, w) : r.job.slice(0, 12)}</Name>
						</a>
						<StateBadge state={stateWord(r.state)} />
						{r.started > 0n && <Time ms={Number(r.started)} />}
						{r.reason !== "" && <Name className="whole">{r.reason}</Name>}
					</li>
				);
			})}
		</ul>
	);
}
