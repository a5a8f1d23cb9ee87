import type { ReactElement } from "react";
import { useText } from "../text";
import { useJobText } from "../text/jobs";
import { Button, Field, TextField } from "../ui/parts";
import { bound, Check, type Props } from "./fields";

/** What a job for sensors or virtual machines asks for. standing: it may be for those that match later, too. */
export function PolledFields(props: Props & { standing?: boolean | undefined }): ReactElement {
	const t = useText();
	const jobs = useJobText();
	const w = jobs.polled;
	const { form, set } = props;
	return (
		<>
			{form.kind === "set" && <Pairs {...props} name={w.setting} add={w.addSetting} note={w.settingNote} required />}
			{form.kind === "area" && <TextField label={t.agentless.details.area} note={w.areaNote} autoFocus {...bound(props, "area")} />}
			{form.kind === "update" && (
				<div className="field-row">
					<TextField label={jobs.library.version} note={w.versionNote} required autoFocus {...bound(props, "version")} />
					<TextField label={w.url} note={w.urlNote} type="url" {...bound(props, "url")} />
				</div>
			)}
			{form.kind === "resize" && (
				<div className="field-row">
					<TextField label={w.size} note={w.sizeNote} autoFocus required={form.cpus + form.memoryGiB === ""} disabled={form.cpus + form.memoryGiB !== ""} {...bound(props, "size")} />
					<TextField label={w.cpus} note={w.cpusNote} type="number" min={1} disabled={form.size !== ""} {...bound(props, "cpus")} />
					<TextField label={w.memory} type="number" min={0.125} step="any" disabled={form.size !== ""} {...bound(props, "memoryGiB")} />
				</div>
			)}
			{form.kind === "resize" && <Check label={w.forceResize} checked={form.force} set={(force) => set({ force })} />}
			{form.kind === "tag" && (
				<>
					<Pairs {...props} name={w.tag} add={w.addTag} note={w.tagNote} required={form.remove.trim() === ""} />
					<Field label={t.edit.removeTags} note={w.removeNote}>
						{(id, noteId) => <textarea id={id} aria-describedby={noteId} className="input" rows={2} spellCheck={false} value={form.remove} onChange={(e) => set({ remove: e.target.value })} />}
					</Field>
				</>
			)}
			{props.standing && ["set", "area", "update"].includes(form.kind) && <Check label={w.continuous} checked={form.continuous} set={(continuous) => set({ continuous })} />}
			{form.kind === "set" && <Check label={w.onDrift} checked={form.onDrift} set={(onDrift) => set({ onDrift, when: "now" })} />}
		</>
	);
}

function Pairs({ form: { pairs }, set, ...words }: Props & { name: string; add: string; note: string; required: boolean }): ReactElement {
	const t = useText();
	const w = useJobText();
	return (
		<>
			{pairs.map((p, i) => {
				const change = (to: Partial<typeof p>): void => set({ pairs: pairs.with(i, { ...p, ...to }) });
				const last = i === pairs.length - 1;
				return (
					<div key={i} className="variable pair">
						<TextField label={words.name} pattern="[^=]+" required={p.value !== "" || (words.required && i === 0)} autoFocus={last && p.name === ""} value={p.name} set={(name) => change({ name })} />
						<TextField label={w.value} autoFocus={last && p.name !== ""} value={p.value} set={(value) => change({ value })} />
						<Button look="plain" icon="trash" aria-label={t.fleet.delete} disabled={pairs.length === 1} onClick={() => set({ pairs: pairs.toSpliced(i, 1) })} />
					</div>
				);
			})}
			<div className="bar">
				<Button slim icon="plus" onClick={() => set({ pairs: [...pairs, { name: "", value: "" }] })}>
					{words.add}
				</Button>
				<span className="dim small">{words.note}</span>
			</div>
		</>
	);
}
