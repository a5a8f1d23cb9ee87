import type { CallOptions } from "@connectrpc/connect";
import { type ReactElement, useState } from "react";
import { isAgentlessId } from "../../agentless/model";
import { jobs, runs } from "../../api/jobs";
import { refresh, usePolled } from "../../api/polled";
import { useDevices } from "../../api/queries";
import { State } from "../../gen/device_pb";
import type { GetJobResponse, Job, PreviewResponse } from "../../gen/job_pb";
import { Check } from "../../jobs/fields";
import { Machines, Terms } from "../../jobs/parts";
import { isLasting } from "../../jobs/state";
import { Targets } from "../../jobs/Targets";
import { go, href } from "../../lib/router";
import { Answer } from "../../ui/Answer";
import { FormDialog } from "../../ui/FormDialog";
import { SecretText } from "../../ui/SecretText";
import { useJobText } from "./text";

/** As many as a selector may have. */
const mostWords = 1000;

async function previewOf(selector: string[], continuous: boolean, user: string, call: CallOptions): Promise<PreviewResponse> {
	// Who may run a job does not depend on its work.
	const work = { what: { case: "command" as const, value: { argv: ["true"] } } };
	const preview = await runs.preview({ selector: selector.slice(0, mostWords), continuous, user, work }, call);
	if (selector.length > mostWords) {
		preview.targets.push(...(await previewOf(selector.slice(mostWords), continuous, user, call)).targets);
	}
	return preview;
}

/** Signs a job's next version, for all of its machines or those where it is not done. With now, it signs one extra run of a recurring job. */
export function Again(props: { got: GetJobResponse; job: Job; now: boolean; close: () => void }): ReactElement {
	const w = useJobText();
	const [{ got, job, now }] = useState(props);
	const standing = job.scope.length > 0 && !now;
	const undone = got.results.filter((r) => r.state !== State.DONE);
	// The results of a job for many devices may be cut, and its counts never are.
	const left = got.more > 0 ? job.targets - (job.counts.done ?? 0) : undone.length;
	const choice = (now || !isLasting(job)) && left > 0 && left < got.results.length + got.more;
	const [failed, setFailed] = useState(choice);
	const [secrets, setSecrets] = useState<Record<string, string>>({});
	const members = new Set(useDevices().data?.flatMap((d) => (d.revoked ? [] : d.id)));
	const wanted = failed ? undone : got.results;
	const listed = wanted.map((r) => r.node).filter((id) => members.has(id));
	// A preview of a command says nothing about devices without an agent, so those are only named.
	const polled = wanted.filter((r) => isAgentlessId(r.node)).map((r) => r.device);
	const polledCount = got.more > 0 ? (failed ? left : job.targets) - listed.length : polled.length;
	const previewed = polled.length === 0 || (!standing && listed.length > 0);
	// A scope's filter comes last, and is what decides.
	const filter = job.scope.at(-1)?.match(/^where (.+)/s)?.slice(1);
	const selector = standing ? (filter ?? job.scope) : listed;
	const preview = usePolled(["again", job.id, failed, selector.length], (call) => previewOf(selector, standing, job.user, call), { every: 10_000, enabled: previewed });
	const submit = async (): Promise<void> => {
		const next = await jobs.again({ job: job.id, digest: job.digest, failed, now, secrets });
		await refresh("jobs");
		go(href("jobs", next.id));
	};
	const terms = now && job.terms ? { ...job.terms, name: "", schedule: undefined } : job.terms;
	const schedule = terms?.schedule;
	return (
		<FormDialog title={now ? w.runNow : w.again} verb={job.direct || now ? w.signNow : w.signLater} close={props.close} submit={submit} waiting={previewed && preview.data === undefined}>
			{now && <p>{w.runNowWhat}</p>}
			{choice && <Check label={w.onlyUndone(left)} checked={failed} set={setFailed} />}
			{previewed && (
				<Answer of={preview} rows={2}>
					{(p) => <Targets preview={p} standing={standing} waits={standing || schedule?.whenOnline} later={schedule !== undefined} />}
				</Answer>
			)}
			{polled.length > 0 && (
				<div className="targets">
					<h3>{w.runsOn(polledCount, polledCount)}</h3>
					<Machines names={polled} />
				</div>
			)}
			<Terms work={got.work} terms={terms} user={job.user} scope={now ? [] : job.scope} />
			{got.work?.secrets.map((name) => (
				<SecretText key={name} label={name} note={w.secretAgain} required value={secrets[name] ?? ""} set={(value) => setSecrets({ ...secrets, [name]: value })} />
			))}
		</FormDialog>
	);
}
