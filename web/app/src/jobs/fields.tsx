import { type InputHTMLAttributes, type ReactElement } from "react";
import { api } from "../api/clients";
import { usePolled } from "../api/polled";
import { LibraryChoice, ParameterFields } from "../scripts/fields";
import { useText } from "../text";
import { useJobText } from "../text/jobs";
import { Button, Field, TextField } from "../ui/parts";
import { SchedulePicker } from "../ui/SchedulePicker";
import { SecretText } from "../ui/SecretText";
import { Select } from "../ui/Select";
import { ArgumentFields } from "./ArgumentFields";
import { amountPattern, type Form, isAction, isWatching, type Kind, type Shell, type Variable } from "./form";
import { ScriptEditor, Terms } from "./parts";
import { ReleaseField } from "./Release";

export interface Props {
	form: Form;
	set: (change: Partial<Form>) => void;
}

type TextKey = { [K in keyof Form]: string extends Form[K] ? K : never }[keyof Form];

/** The value and the setter of one text of a form. */
export const bound = ({ form, set }: Props, key: TextKey) => ({ value: form[key], set: (value: string) => set({ [key]: value }) });

const number: InputHTMLAttributes<HTMLInputElement> = { type: "number", min: 0, max: 10_000 };

export function Check(props: { label: string; checked: boolean; set: (checked: boolean) => void }): ReactElement {
	return (
		<label className="check">
			<input type="checkbox" checked={props.checked} onChange={(e) => props.set(e.target.checked)} />
			{props.label}
		</label>
	);
}

export function Lines({ label, note, set, ...rest }: { label: string; note: string; value: string; set: (text: string) => void; required?: boolean }): ReactElement {
	return (
		<Field label={label} note={note}>
			{(id, noteId) => <textarea id={id} aria-describedby={noteId} className="input mono" rows={3} spellCheck={false} onChange={(e) => set(e.target.value)} {...rest} />}
		</Field>
	);
}

/** What a remediation usually runs. A check runs one of the first two. */
const watchers: Kind[] = ["command", "script", "service", "reboot"];

export function WhatFields(props: Props & { windows: boolean; hasMachines: boolean }): ReactElement {
	const t = useText();
	const w = useJobText();
	const { form, set } = props;
	const { library } = form;
	const userNote = props.windows ? t.terminal.windowsUserNote : w.userNote;
	return (
		<>
			{isWatching(form) && watchers.includes(form.kind) && (
				<Select label={w.work} options={watchers.slice(0, form.when === "check" ? 2 : undefined).map((kind) => [kind, w.titles[kind]])} value={form.kind} set={(kind) => set({ kind: kind as Kind, library: undefined })} />
			)}
			{form.kind === "kept" && (
				<>
					<Terms work={form.work} terms={undefined} user="" scope={[]} />
					{form.variables.map((v, i) => (
						<SecretText key={v.name} label={v.name} required value={v.value} set={(value) => set({ variables: form.variables.with(i, { ...v, value }) })} />
					))}
				</>
			)}
			{(form.kind === "install" || form.kind === "uninstall") && <Lines label={w.packages} note={w.software[form.kind]} required {...bound(props, "names")} />}
			{form.kind === "install" && (props.windows || form.properties !== "" || /\.msi\b/i.test(form.names)) && <Lines label={w.software.properties} note={w.software.propertiesNote} {...bound(props, "properties")} />}
			{form.kind === "warren" && (
				<>
					<ReleaseField form={form} set={set} />
					<Check label={w.release.downgrade} checked={form.downgrade} set={(downgrade) => set({ downgrade })} />
				</>
			)}
			{form.kind === "command" && (
				<>
					<TextField label={w.command} className="mono" required autoFocus {...bound(props, "command")} />
					<Select label={w.shell} options={Object.entries(w.shells)} value={form.shell} set={(shell) => set({ shell: shell as Shell })} />
				</>
			)}
			{form.kind === "script" && (
				<>
					<LibraryChoice chosen={library} choose={(library) => set({ library, values: {}, named: {} })} />
					{!library && <ScriptEditor text={form.script} change={(script) => set({ script })} />}
					<ArgumentFields {...props} />
					{library?.declared ? (
						<ParameterFields script={library} values={form.values} set={(values) => set({ values })} />
					) : (
						<Variables variables={form.variables} set={(variables) => set({ variables })} />
					)}
				</>
			)}
			{!isAction(form.kind) && <TextField label={t.terminal.user} note={library?.user ? w.library.userNote(library.user) : userNote} {...bound(props, "user")} />}
			{form.kind === "service" && (
				<div className="field-row">
					<TextField label={w.services} note={form.when === "alert" ? w.watch.serviceNote : undefined} required={form.when !== "alert"} autoFocus {...bound(props, "names")} />
					<Select label={w.action} options={Object.entries(w.serviceVerbs)} {...bound(props, "serviceVerb")} />
				</div>
			)}
			{form.kind === "process" && (
				<div className="field-row">
					<TextField label={w.process} required {...bound(props, "names")} />
					<Select label={w.signal} options={Object.entries(w.signals)} {...bound(props, "signal")} />
				</div>
			)}
			{(form.kind === "reboot" || form.kind === "shutdown") && (
				<div className="field-row">
					<TextField label={w.delay} note={w.delayNote} {...number} {...bound(props, "delayMinutes")} />
					<TextField label={w.message} spellCheck {...bound(props, "message")} />
				</div>
			)}
			{form.kind === "patch" && (
				<>
					<div className="field-row">
						<TextField label={w.packages} placeholder={t.common.all} {...bound(props, "names")} />
						<TextField label={w.hold} {...bound(props, "hold")} />
					</div>
					<Check label={w.securityOnly} checked={form.securityOnly} set={(securityOnly) => set({ securityOnly })} />
					<Check label={w.removeOldKernels} checked={form.removeOldKernels} set={(removeOldKernels) => set({ removeOldKernels })} />
					<Check label={w.updatePrograms} checked={form.programs} set={(programs) => set({ programs })} />
					<Check label={w.rebootIfNeeded} checked={form.reboot} set={(reboot) => set({ reboot })} />
				</>
			)}
			{form.kind === "posture" && <TextField label={w.posture.checks} required {...bound(props, "names")} />}
		</>
	);
}

function Variables({ variables, set }: { variables: Variable[]; set: (variables: Variable[]) => void }): ReactElement {
	const t = useText();
	const w = useJobText();
	return (
		<>
			{variables.map((v, i) => {
				const change = (to: Partial<Variable>): void => set(variables.with(i, { ...v, ...to }));
				return (
					<div key={i} className="variable">
						<TextField label={w.parameter} className="mono" pattern="[A-Za-z_]\w*" value={v.name} set={(name) => change({ name })} />
						<SecretText label={w.value} plain={!v.secret} required={v.secret} value={v.value} set={(value) => change({ value })} />
						<Check label={w.secret} checked={v.secret} set={(secret) => change({ secret })} />
						<Button look="plain" icon="trash" aria-label={t.fleet.delete} onClick={() => set(variables.toSpliced(i, 1))} />
					</div>
				);
			})}
			<div className="bar">
				<Button slim icon="plus" onClick={() => set([...variables, { name: "", value: "", secret: false }])}>
					{w.addParameter}
				</Button>
				<span className="dim small">{w.parameterNote}</span>
			</div>
		</>
	);
}

/** A choice of durations, which keeps one that is not among them. */
function Period(props: { label: string; usual: number[]; value: string; set: (seconds: string) => void }): ReactElement {
	const w = useJobText();
	const all = [...new Set([...props.usual, Number(props.value)])].sort((a, b) => a - b);
	return <Select {...props} options={all.map((seconds) => [String(seconds), w.period(seconds)])} />;
}

function TriggerFields(props: Props): ReactElement {
	const w = useJobText().watch;
	const rules = usePolled(["jobs", "rules"], (call) => api.alerts.getRules({}, call), { every: 60_000 }).data;
	const names = Array.from(rules?.text.matchAll(/^[\s-]*alert:\s*["']?([\w:]+)/gm) ?? [], (match) => match[1] ?? "");
	const options = [...new Set([props.form.alert, ...names])].sort().map((name): [string, string] => [name, name]);
	return (
		<div className="field-row">
			{names.length > 0 ? <Select label={w.alert} options={options} {...bound(props, "alert")} /> : <TextField label={w.alert} required {...bound(props, "alert")} />}
			<TextField label={w.limit} {...number} min={1} required {...bound(props, "limit")} />
			<Period label={w.period} usual={[600, 3600, 21_600, 86_400, 604_800]} {...bound(props, "periodSeconds")} />
		</div>
	);
}

function whensOf({ kind, when }: Form, agentless: boolean | undefined): Form["when"][] {
	if (agentless || kind === "warren") {
		return ["now", "later"];
	}
	return isAction(kind) && when !== "check" ? ["now", "later", "repeat", "alert"] : ["now", "later", "repeat", "check", "alert"];
}

export function WhenFields(props: Props & { agentless?: boolean | undefined }): ReactElement {
	const t = useText();
	const w = useJobText();
	const { form, set } = props;
	const watching = isWatching(form);
	const zone = new Intl.DateTimeFormat().resolvedOptions().timeZone;
	const amount = { pattern: amountPattern, title: w.amountNote };
	return (
		<>
			<div>
				<div className="segments whens" role="group" aria-label={w.when}>
					{whensOf(form, props.agentless).map((when) => (
						<button key={when} type="button" aria-pressed={form.when === when} onClick={() => set({ when })}>
							{w.whens[when]}
						</button>
					))}
				</div>
			</div>
			{form.when === "repeat" && <SchedulePicker value={form.every} onChange={(every) => set({ every })} />}
			{form.when === "alert" && <TriggerFields form={form} set={set} />}
			{form.when === "check" && (
				<div className="field-row">
					<TextField label={w.watch.name} note={w.watch.nameNote} required pattern="[a-z0-9]([a-z0-9\-]*[a-z0-9])?" maxLength={63} {...bound(props, "name")} />
					<Period label={w.watch.interval} usual={[60, 300, 900, 3600, 21_600, 86_400]} {...bound(props, "checkSeconds")} />
				</div>
			)}
			{form.when !== "now" && (form.when !== "check" || form.window !== "") && (
				<div className="field-row">
					{form.when === "later" && <TextField type="datetime-local" label={w.at} required={form.window.trim() === ""} {...bound(props, "at")} />}
					<Select label={w.zone} options={[["", w.ownZone], ...[...new Set([zone, "UTC", form.zone || zone])].map((z): [string, string] => [z, z])]} {...bound(props, "zone")} />
					<TextField label={w.window} note={w.windowNote} {...bound(props, "window")} />
				</div>
			)}
			{!props.agentless && !watching && <Check label={w.whenOnline} checked={form.whenOnline} set={(whenOnline) => set({ whenOnline })} />}
			<details className="fold" open={form.kind === "update" || form.kind === "warren"}>
				<summary>{watching ? w.watch.more : w.rolloutAndMore}</summary>
				<div className="field-row">
					{!watching && (
						<>
							<TextField label={w.canary} note={w.canaryNote} {...amount} {...bound(props, "canary")} />
							<TextField label={w.rings} note={w.ringsNote} {...amount} pattern={`${amountPattern}(,${amountPattern})*`} {...bound(props, "rings")} />
							<TextField label={w.pause} {...number} step="any" {...bound(props, "pauseMinutes")} />
							<TextField label={w.parallel} {...number} {...bound(props, "parallel")} />
							<TextField label={w.stopAt} note={w.amountNote} {...amount} {...bound(props, "stopAt")} />
						</>
					)}
					<TextField label={w.timeout} {...number} step="any" {...bound(props, "timeoutMinutes")} />
					{form.when !== "check" && <TextField label={t.common.name} maxLength={64} {...bound(props, "name")} />}
					<TextField label={t.common.reason} note={t.common.reasonNote} maxLength={256} spellCheck {...bound(props, "reason")} />
				</div>
			</details>
		</>
	);
}
