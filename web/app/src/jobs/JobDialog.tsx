import { type ReactElement, useEffect, useId, useState } from "react";
import { runs, start, useOutage } from "../api/jobs";
import { prepare } from "../api/scripts";
import { State } from "../gen/device_pb";
import type { PreviewResponse, Spec } from "../gen/job_pb";
import type { PreparedScript } from "../gen/script_pb";
import { useAct } from "../lib/act";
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
import { blank, type Form, isHeld, specOf } from "./form";
import { Terms } from "./parts";
import { Targets } from "./Targets";

/** What a job's dialog begins with. */
export interface Task {
	/** Without it the dialog asks for machines. */
	selector?: string[];
	form: Partial<Form>;
	/** What to know before signing. */
	note?: string;
	/** The form is complete, so the dialog begins with the preview. */
	complete?: boolean;
	/** It is for a device without an agent, which takes none of the form's fields. */
	agentless?: boolean;
}

/** Asks what to do and when, shows where it would run, and signs just that. */
export function JobDialog({ task, close }: { task: Task; close: () => void }): ReactElement {
	const t = useText();
	const w = useJobText();
	const id = useId();
	const [machines, setMachines] = useState("");
	const typed = selectorOf(useSettled(machines));
	const windows = useSelectsWindows(task.selector ?? typed);
	// The shell follows the machines until somebody chooses one.
	const [chosen, setChosen] = useState(task.form);
	const form: Form = { ...blank, ...(windows && { shell: "powershell" }), ...chosen };
	const set = (change: Partial<Form>): void => setChosen((old) => ({ ...old, ...change }));
	const [shown, setShown] = useState<{ spec: Spec; preview: PreviewResponse; prepared: PreparedScript | undefined }>();
	const [skipping, setSkipping] = useState(task.complete ?? false);
	const { busy, error, run, forget } = useAct();
	const outage = useOutage();

	const review = (): Promise<void> =>
		run(async () => {
			const spec = specOf(form, task.selector ?? selectorOf(machines));
			const prepared = form.library && (await prepare(form.library, spec));
			setShown({ spec, prepared, preview: await runs.preview(spec) });
		});
	useEffect(() => void (skipping && review().then(() => setSkipping(false))), []);

	const held = isHeld(form) || (shown?.preview.needsApproval ?? false);
	const possible = shown?.preview.targets.some((r) => r.state === State.QUEUED || (held && r.state === State.OFFLINE)) || form.continuous;
	const sign = async ({ spec, preview }: NonNullable<typeof shown>): Promise<void> => {
		const job = await start({ ...spec, previewed: preview.digest }, held);
		close();
		go(href("jobs", job));
	};
	return (
		<Dialog
			open
			close={close}
			title={<bdi>{task.form.name ?? w.titles[form.kind]}</bdi>}
			className="job-dialog"
			sticky={form.script !== (task.form.script ?? "")}
			footer={
				<>
					{shown && !task.agentless && (
						<Button className="aside" icon="left" disabled={busy} onClick={() => (setShown(undefined), forget())}>
							{t.edit.back}
						</Button>
					)}
					<Button onClick={close}>{t.common.cancel}</Button>
					{/* Two buttons, so that a second click or Enter on the first signs nothing. */}
					{shown ? (
						<Button key="sign" look={form.kind === "reboot" || form.kind === "shutdown" ? "danger-main" : "main"} disabled={busy || !possible} onClick={(e) => e.detail < 2 && void run(() => sign(shown))}>
							{held ? w.signLater : w.signNow}
						</Button>
					) : (
						<Button key="review" look="main" type="submit" form={id} disabled={busy}>
							{w.review}
						</Button>
					)}
				</>
			}
		>
			{shown ? (
				<>
					<Targets preview={shown.preview} waits={form.whenOnline || form.continuous} later={form.when !== "now"} />
					{shown.prepared?.script && <Origin script={shown.prepared.script} foreign={shown.prepared.foreign} />}
					<Terms work={shown.spec.work} terms={shown.spec.terms} user={task.agentless ? "" : shown.preview.user} scope={form.continuous ? shown.spec.selector : []} />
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
					{task.selector === undefined && (
						<>
							<SelectorField value={machines} set={setMachines} required />
							<Check label={w.continuous} checked={form.continuous} set={(continuous) => set({ continuous })} />
						</>
					)}
					{!task.agentless && <WhatFields form={form} set={set} windows={windows} />}
					{!task.agentless && <WhenFields form={form} set={set} />}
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

const reveal = (e: HTMLElement | null): void => e?.scrollIntoView({ block: "nearest" });
