import { type ReactElement, useEffect, useId, useState } from "react";
import { useCustomerNames } from "../api/customers";
import { replace, runs, start, useOutage } from "../api/jobs";
import { useDevices } from "../api/queries";
import { prepare } from "../api/scripts";
import { State } from "../gen/device_pb";
import type { Job, PreviewResponse, Spec } from "../gen/job_pb";
import type { Work } from "../gen/manifest_pb";
import type { PreparedScript } from "../gen/script_pb";
import { useAct } from "../lib/act";
import { belongsTo, customerSelector, useCustomer } from "../lib/customer";
import { go, href } from "../lib/router";
import { useSettled } from "../lib/settled";
import { Origin } from "../scripts/fields";
import { selectorOf } from "../search/query";
import { SelectorField } from "../search/SelectorField";
import { useSelectsWindows } from "../search/windows";
import { useText } from "../text";
import { useJobText } from "../text/jobs";
import { Dialog } from "../ui/Dialog";
import { Button, Fault, Loading, Note } from "../ui/parts";
import { Check, WhatFields, WhenFields } from "./fields";
import { blank, type Form, isHeld, isWatching, specOf } from "./form";
import { Machines, Terms } from "./parts";
import { PolledFields } from "./PolledFields";
import { isLasting } from "./state";
import { Targets } from "./Targets";

/** What a job's dialog begins with. */
export interface Task {
	/** Without it the dialog asks for machines. */
	selector?: string[];
	/** What selector stands for, such as "customer:acme". A recurring job begins with that, so that it also covers other machines than today's. */
	group?: string;
	form: Partial<Form>;
	/** What to know before signing. */
	note?: string;
	/** The form is complete, so the dialog begins with the preview. */
	complete?: boolean;
	/** It is for devices without an agent, which take other fields than members. */
	agentless?: boolean;
	/** In place of the title of its kind. */
	title?: string;
	/** The selector is a search, which devices can match later. */
	standing?: boolean;
	/** The job that the new one replaces, with its machines as they are typed. */
	replaces?: { job: Job; work: Work; machines: string };
	/** Is told of a job that runs at once, in place of going to its page. */
	started?: (job: string) => void;
}

/** Asks what to do and when, shows where it would run, and signs just that. */
export function JobDialog({ task, close }: { task: Task; close: () => void }): ReactElement {
	const t = useText();
	const w = useJobText();
	const id = useId();
	const customer = useCustomer();
	const { replaces } = task;
	const [machines, setMachines] = useState(replaces?.machines ?? task.group ?? customerSelector(customer).join());
	const typed = selectorOf(useSettled(machines));
	const [chosen, setChosen] = useState(task.form);
	const followsGroup = task.group !== undefined && chosen.when === "repeat";
	const fixed = followsGroup ? undefined : task.selector;
	const windows = useSelectsWindows(task.agentless ? [] : (fixed ?? typed));
	// Unless somebody chooses otherwise, a group covers later machines too. A fixed list never does.
	const continuous = fixed === undefined && (chosen.continuous ?? followsGroup);
	// The shell follows the machines until somebody chooses one.
	const form: Form = { ...blank, ...(windows && { shell: "powershell" }), ...chosen, ...(task.group !== undefined && { continuous }) };
	const set = (change: Partial<Form>): void => setChosen((old) => ({ ...old, ...change }));
	const [shown, setShown] = useState<{ spec: Spec; preview: PreviewResponse; prepared: PreparedScript | undefined }>();
	const [skipping, setSkipping] = useState(task.complete ?? false);
	const { busy, error, run, forget } = useAct();
	const outage = useOutage();

	const specWith = (change: Partial<Form>): Spec => ({ ...specOf({ ...form, ...change }, fixed ?? selectorOf(machines)), agentless: task.agentless ?? false, expires: replaces && isLasting(replaces.job) ? replaces.job.expires : 0n });
	const review = (): Promise<void> =>
		run(async () => {
			set({ stop: false });
			const spec = specWith({ stop: false });
			const prepared = form.library && (await prepare(form.library, spec));
			setShown({ spec, prepared, preview: await runs.preview(spec) });
		});
	useEffect(() => void (skipping && review().then(() => setSkipping(false))), []);

	const held = isHeld(form) || replaces !== undefined || (shown?.preview.needsApproval ?? false);
	const possible = shown?.preview.targets.some((r) => r.state === State.QUEUED || (held && r.state === State.OFFLINE)) || form.continuous;
	const stops = shown?.preview.stops ?? 0;
	const allowStop = (stop: boolean): void => {
		set({ stop });
		setShown(shown && { ...shown, spec: specWith({ stop }) });
	};
	const sign = async ({ spec, preview }: NonNullable<typeof shown>): Promise<void> => {
		const previewed = { ...spec, previewed: preview.digest };
		const job = replaces ? await replace(replaces.job, previewed) : await start(previewed, held || preview.store);
		close();
		if (task.started && !held) {
			task.started(job);
		} else {
			go(href("jobs", job));
		}
	};
	return (
		<Dialog
			open
			close={close}
			title={<bdi>{task.title ?? task.form.name ?? w.titles[form.kind]}</bdi>}
			className="job-dialog"
			unsaved={form.script === (task.form.script ?? "") ? [] : [{ label: w.titles.script, text: form.script }]}
			footer={
				<>
					{shown && !(task.agentless && task.complete) && (
						<Button className="aside" icon="left" disabled={busy} onClick={() => (setShown(undefined), forget())}>
							{t.edit.back}
						</Button>
					)}
					<Button onClick={close}>{t.common.cancel}</Button>
					{/* Two buttons, so that a second click or Enter on the first signs nothing. */}
					{shown ? (
						<Button key="sign" look={["reboot", "shutdown", "forget"].includes(form.kind) || stops > 0 ? "danger-main" : "main"} disabled={busy || !possible || (stops > 0 && !form.stop)} onClick={(e) => e.detail < 2 && void run(() => sign(shown))}>
							{held ? w.signLater : w.signNow}
						</Button>
					) : (
						<Button key="review" look="main" type="submit" form={id} disabled={busy || (form.kind === "warren" && form.work === undefined)}>
							{t.edit.review}
						</Button>
					)}
				</>
			}
		>
			{shown ? (
				<>
					<Targets preview={shown.preview} standing={shown.spec.continuous} waits={form.whenOnline || form.continuous || form.kind === "update" || isWatching(form)} later={form.when !== "now"} />
					<Others customer={customer} preview={shown.preview} />
					{stops > 0 && (
						<Note tone="warn">
							<strong>{w.polled.stops(stops)}</strong>
							<Check label={w.polled.allowStop} checked={form.stop} set={allowStop} />
						</Note>
					)}
					{shown.prepared?.script && <Origin script={shown.prepared.script} foreign={shown.prepared.foreign} />}
					<Terms work={shown.spec.work} terms={shown.spec.terms} user={task.agentless ? "" : shown.preview.user} scope={form.continuous ? shown.spec.selector : []} />
					{replaces && (
						<>
							<Note tone={shown.preview.needsApproval ? "warn" : undefined}>{shown.preview.needsApproval ? w.change.goesOn : w.change.cancels}</Note>
							<h3>{w.change.before}</h3>
							<Terms work={replaces.work} terms={replaces.job.terms} user={replaces.job.user} scope={[]} more={[[t.devices.label, replaces.machines]]} />
						</>
					)}
					{form.when === "repeat" && !form.continuous && !shown.preview.single && <Note>{w.fixedList}</Note>}
					{task.note && <Note>{task.note}</Note>}
					{form.kind === "shutdown" && !task.agentless && <Note tone="warn">{w.shutdownWarning}</Note>}
				</>
			) : skipping ? (
				<Loading />
			) : (
				<form
					id={id}
					className="stack"
					onInvalid={(e) => (e.target as Element).closest("details")?.setAttribute("open", "")}
					onSubmit={(e) => {
						e.preventDefault();
						void review();
					}}
				>
					{fixed === undefined && (
						<>
							<SelectorField value={machines} set={setMachines} required />
							<Check label={w.continuous} checked={form.continuous} set={(continuous) => set({ continuous })} />
						</>
					)}
					{task.agentless ? <PolledFields form={form} set={set} standing={task.standing} /> : <WhatFields form={form} set={set} windows={windows} hasMachines={fixed !== undefined} />}
					{!form.onDrift && <WhenFields form={form} set={set} agentless={task.agentless} />}
				</form>
			)}
			{held && outage && <Note tone="warn">{w.needsController}</Note>}
			{error !== null && (
				<div ref={reveal}>
					<Fault error={error} />
				</div>
			)}
		</Dialog>
	);
}

/** Warns where a job would reach beyond the customer that the switch has chosen. */
function Others({ customer, preview }: { customer: string; preview: PreviewResponse }): ReactElement | null {
	const w = useJobText();
	const name = useCustomerNames()(customer);
	const foreign = new Set(useDevices().data?.flatMap((d) => (belongsTo(customer, d.customer) ? [] : d.id)));
	const names = preview.targets.filter((r) => r.state !== State.DENIED && foreign.has(r.node)).map((r) => r.device);
	return names.length === 0 ? null : (
		<Note tone="warn">
			<strong>{w.others(names.length, name)}</strong>
			<Machines names={names} />
		</Note>
	);
}

const reveal = (e: HTMLElement | null): void => e?.scrollIntoView({ block: "nearest" });
