import type { ReactElement } from "react";
import { useRunnable } from "../../api/jobs";
import { patches } from "../../api/patches";
import { usePolled } from "../../api/polled";
import type { FixJob } from "../../gen/patch_pb";
import type { Task } from "../../jobs/JobDialog";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Button, Name, Note } from "../../ui/parts";
import { page } from "./page";
import { useJobText } from "./text";

/** Lists the first of many names. */
export function firstNames(names: string[], count = 30): string {
	return names.slice(0, count).join(", ") + (names.length > count ? ", …" : "");
}

const isForWindows = (job: FixJob): boolean => job.action?.options.security === "true";

/** The jobs that close the findings of a filter, each with its button, and the machines on which a finding stays. */
export function FixPlan(props: { selector: string[]; filter: { cve?: string; exploited?: boolean }; openJob: (task: Task) => void }): ReactElement {
	const { selector, filter, openJob } = props;
	const { patches: shared, vulnerabilities: w } = useJobText();
	const plan = usePolled(["vulnerabilities", "fix", selector, filter], (call) => patches.planFix({ selector, filter }, call), { every: 20_000 });
	const mayRunNothing = useRunnable()?.size === 0;
	const taskOf = (job: FixJob): Task => ({
		selector: job.selector,
		form: { kind: "patch", names: job.action?.args.join(" ") ?? "", securityOnly: isForWindows(job), removeOldKernels: false, reason: w.fixes(firstNames(job.cves, 3)) },
	});
	return (
		<Answer of={plan} rows={1}>
			{({ jobs, unfixed, noAccess }) => (
				<>
					{jobs.map((job) => (
						<div key={job.selector[0]} className="stack">
							<Name className="whole">{isForWindows(job) ? w.windowsJob(firstNames(job.devices)) : w.packageJob(firstNames(job.action?.args ?? []), firstNames(job.devices))}</Name>
							<div>
								<Button look="main" icon={page.icon} disabled={mayRunNothing} onClick={() => openJob(taskOf(job))}>
									{w.fixOn(job.devices.length)}
								</Button>
							</div>
						</div>
					))}
					{unfixed.map(({ why, devices }) => (
						<Note key={why} tone="warn">
							{word(w.unfixed, why)}: <Name className="whole">{firstNames(devices)}</Name>
						</Note>
					))}
					{noAccess > 0 && <Note>{shared.noAccess(noAccess)}</Note>}
					{jobs.length + unfixed.length + noAccess === 0 && <p>{w.noneOpen}</p>}
				</>
			)}
		</Answer>
	);
}
