import { type ReactElement, useState } from "react";
import { useOutage, useRunnable } from "../api/jobs";
import { useWhoami } from "../api/queries";
import type { Job } from "../gen/job_pb";
import type { Terms as JobTerms, Work } from "../gen/manifest_pb";
import { later } from "../lib/later";
import { href } from "../lib/router";
import { joinArguments } from "../scripts/arguments";
import { useText } from "../text";
import { type JobText, useJobText } from "../text/jobs";
import { type Fact, Facts } from "../ui/Facts";
import { NodeText } from "../ui/NodeText";
import { Badge, Button, Name, Note } from "../ui/parts";
import { Waiting } from "../ui/Waiting";
import { visible } from "./answers";
import { amountText, awaitsCrisis, patchSentence, type StateWord, toneOfJob, toneOfState } from "./state";

/** Says so while the technician may run jobs nowhere, and while no controller answers. */
export function Caveats({ outage }: { outage?: string }): ReactElement {
	const t = useText();
	const w = useJobText();
	const admin = useWhoami().data?.admin;
	const down = useOutage();
	return (
		<>
			{useRunnable()?.size === 0 && (
				<Note tone="warn">
					<strong>{w.noGrant}</strong>
					<div>{admin ? <a href={href("access")}>{t.device.openPolicy}</a> : w.noGrantAsk}</div>
				</Note>
			)}
			{down && outage !== undefined && <Note tone="warn">{outage}</Note>}
		</>
	);
}

/** What the node warns of, in its own words. */
export const Warning = ({ text }: { text: string | undefined }): ReactElement | null =>
	text ? (
		<Note tone="warn">
			<NodeText text={text} />
		</Note>
	) : null;

export const StateBadge = ({ state }: { state: StateWord }): ReactElement => <Badge tone={toneOfState(state)}>{useJobText().states[state]}</Badge>;

export function JobBadge({ job }: { job: Job }): ReactElement {
	const w = useJobText();
	const state = w.jobStates[job.state] ?? "–";
	return <Badge tone={toneOfJob(job)}>{awaitsCrisis(job) ? w.inCrisis(state) : state}</Badge>;
}

const [fewNames, moreNames] = [8, 500];

/** Names of machines; the first few until more are asked for. Without links in a dialog, which a link would close. */
export function Machines({ names, linked }: { names: string[]; linked?: boolean }): ReactElement {
	const t = useText();
	const [most, setMost] = useState(fewNames);
	const shown = names.length <= most + 2 ? names : names.slice(0, most);
	return (
		<div className="machines">
			{shown.map((name, i) =>
				linked ? (
					<a key={i} href={href("devices", name)}>
						<Name>{name}</Name>
					</a>
				) : (
					<Name key={i}>{name}</Name>
				),
			)}
			{shown.length < names.length && (
				<Button slim look="plain" onClick={() => setMost(most + moreNames)}>
					{t.edit.more(names.length - shown.length)}
				</Button>
			)}
		</div>
	);
}

/** Text of a program's or an author's, never markup. */
export const Output = ({ text, label }: { text: string; label: string }): ReactElement => (
	<pre className="output" role="group" aria-label={label} tabIndex={0}>
		<code>{text}</code>
	</pre>
);

const Editor = later(async () => ({ default: (await import("../editor/Editor")).Editor }), Waiting);

export function ScriptEditor({ text, change }: { text: string; change?: (text: string) => void }): ReactElement {
	const w = useJobText();
	return (
		<div className="field">
			<span className="label">{w.script}</span>
			<div className="script-text">
				<Editor plain text={text} label={w.script} change={change} />
			</div>
			<span className="note">{w.scriptNote}</span>
		</div>
	);
}

const quoted = (words: string[]): string => visible(words.map((arg) => (/^[\w@%+=:,./-]+$/.test(arg) ? arg : JSON.stringify(arg))).join(" "));
const pairs = (values: Record<string, string>): string[] => Object.entries(values).map(([name, value]) => `${name}=${value}`);

/** All of the work, as a machine gets it. */
function workText({ what }: Work, w: JobText): string {
	switch (what.case) {
		case "command": {
			const [shell, flag, line, ...rest] = what.value.argv;
			return shell === "sh" && flag === "-c" && line !== undefined && rest.length === 0 ? visible(line) : quoted(what.value.argv);
		}
		case "script":
			return visible(new TextDecoder().decode(what.value.text));
		case "action": {
			const { name, args, options } = what.value;
			const sentence = name === "patch.apply" ? patchSentence(args, options, w) : undefined;
			return sentence === undefined ? quoted([...name.split("."), ...args, ...pairs(options)]) : visible(sentence);
		}
		default:
			return "";
	}
}

/** When a job runs, in a few words; empty for one that runs at once. */
export function whenText(terms: Pick<JobTerms, "schedule" | "trigger" | "check"> | undefined, w: JobText): string {
	const { schedule: s, trigger, check } = terms ?? {};
	const timed = s && s.at + s.every + s.window !== "";
	return [
		trigger && w.onAlert(trigger.alert),
		trigger && w.watch.atMost(trigger.limit, w.period(trigger.periodSeconds)),
		check && w.watch.every(w.period(check.everySeconds)),
		s?.at.replace("T", " "),
		s?.every && w.schedule(s.every),
		s?.window && w.within(s.window),
		timed && (s.zone || w.ownZone),
		s?.whenOnline && w.alsoWhenOnline,
	]
		.filter(Boolean)
		.join(" · ");
}

/** What a signature covers, besides the machines. */
export function Terms(props: { work: Work | undefined; terms: JobTerms | undefined; user: string; scope: string[]; more?: Fact[] }): ReactElement {
	const t = useText();
	const w = useJobText();
	const { work, terms } = props;
	const r = terms?.rollout;
	const script = work?.what.case === "script" ? work.what.value : undefined;
	const minutes = (seconds = 0): string | false => seconds > 0 && (seconds > 7200 && seconds % 3600 === 0 ? `${seconds / 3600} h` : seconds % 60 === 0 ? `${seconds / 60} min` : `${seconds} s`);
	return (
		<div className="stack">
			{work && <Output text={workText(work, w)} label={w.work} />}
			<Facts
				list={[
					[w.script, script?.name],
					[w.args, visible(joinArguments(script?.args ?? []))],
					[w.parameters, pairs(work?.parameters ?? {}).map(visible).join("\n")],
					[w.secrets, work?.secrets.join(", ")],
					[t.sessions.user, props.user],
					[w.scope, props.scope.join(", ")],
					[w.when, whenText(terms, w)],
					[w.canary, r?.canary && amountText(r.canary)],
					[w.rings, r?.rings.map(amountText).join(", ")],
					[w.pauseBetween, minutes(r?.pauseSeconds)],
					[w.parallel, r?.parallel && String(r.parallel)],
					[w.order, r?.infrastructureLast && w.infrastructureLast],
					[w.stopAt, r?.stopAt && amountText(r.stopAt)],
					[w.timeLimit, minutes(terms?.timeoutSeconds)],
					[t.common.reason, terms?.reason],
					...(props.more ?? []),
					[w.undo, work?.undo && w.undoAfter(minutes(work.undo.afterSeconds) || "")],
				]}
			/>
			{work?.undo && <Output text={visible(new TextDecoder().decode(work.undo.script?.text))} label={w.undo} />}
		</div>
	);
}
