import { type ReactElement, useState } from "react";
import { problemOf } from "../../api/fault";
import { refresh } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import { scripts } from "../../api/scripts";
import { Editor } from "../../editor/Editor";
import type { LibraryScript } from "../../gen/script_pb";
import { useAct } from "../../lib/act";
import { go, href } from "../../lib/router";
import { useText } from "../../text";
import { AudienceField, useFirstAudience } from "../../ui/Audience";
import { Button, Card, Fault, Name, Note, PageHead, TextField } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { say } from "../../ui/toast";
import { type Draft, fresh, setDraft, withExtension } from "./draft";
import { useScript } from "./queries";
import { useJobText } from "./text";

/** Writes a new script, or the version after newest. */
export function Edit({ page, draft, newest }: { page: string; draft: Draft; newest?: LibraryScript | undefined }): ReactElement {
	const t = useText();
	const w = useJobText();
	const l = w.library;
	const me = useWhoami().data?.technician;
	const { busy, error, run, forget } = useAct();
	const [comparing, setComparing] = useState(false);
	const saved = useScript(newest).data;
	const first = useFirstAudience();
	const customer = draft.customer ?? newest?.customer ?? first;
	const set = (to: Draft): void => (setDraft(page, to), forget());
	const takeOver = newest !== undefined && newest.author !== me;
	const overtaken = newest !== undefined && Number(newest.uniqueRevision) !== draft.base;
	const leave = (to: string | undefined): void => (go(to === undefined ? href("scripts") : href("scripts", to)), setDraft(page, undefined));
	const save = async (): Promise<void> => {
		const { name, extension, text, base } = draft;
		let stored: string;
		try {
			const put = await scripts.put({ name, file: name + extension, text: new TextEncoder().encode(text), ifVersion: BigInt(base), takeOver, customer });
			stored = put.script?.name ?? name;
			say(put.outcome === "unchanged" ? l.unchanged : l.saved(String(put.script?.version), stored));
		} finally {
			await refresh("scripts");
		}
		leave(stored);
	};
	return (
		<form className="page" onSubmit={(e) => (e.preventDefault(), void run(save))}>
			<PageHead
				title={page === fresh ? l.add : <Name>{t.edit.title(page)}</Name>}
				actions={
					<>
						<Button onClick={() => leave(page === fresh ? undefined : page)}>{l.discard}</Button>
						<Button look="main" type="submit" disabled={busy || overtaken}>
							{t.edit.sign}
						</Button>
					</>
				}
			/>
			{overtaken && !busy && (
				<Note tone="warn">
					<div>{l.overtaken(String(newest.version), newest.author)}</div>
					<Button slim onClick={() => (set({ ...draft, base: Number(newest.uniqueRevision) }), setComparing(true))}>
						{l.compareNewest}
					</Button>
				</Note>
			)}
			{takeOver && <Note tone="warn">{l.takeOver(newest.author)}</Note>}
			{error !== null && !overtaken && <Fault error={error} />}
			<Card>
				<div className="stack">
					{page === fresh && (
						<div className="field-row">
							<TextField label={t.common.name} note={l.nameNote} required autoFocus maxLength={63} pattern="[a-z0-9]([a-z0-9\-]*[a-z0-9])?" value={draft.name} set={(name) => set({ ...draft, name })} />
							<Select
								label={l.type}
								value={draft.extension}
								set={(extension) => set(withExtension(draft, extension))}
								options={Object.entries({ [draft.extension]: draft.extension || "–", ".sh": l.shell, ".ps1": "PowerShell" })}
							/>
						</div>
					)}
					<AudienceField of="script" value={customer} set={(customer) => set({ ...draft, customer })} />
					{saved && <Views changes={comparing} set={setComparing} />}
					<div className="script-text">
						<Editor
							plain
							label={w.script}
							text={draft.text}
							against={comparing ? saved?.text : undefined}
							change={(text) => set({ ...draft, text })}
							wrongLine={error === null ? 0 : Number(/^line (\d+)/.exec(problemOf(error).message)?.[1] ?? 0)}
						/>
					</div>
					<p className="dim small">{l.headerNote}</p>
					<div>
						<a href="/docs/scripts" target="_blank" rel="noreferrer">
							{l.manual}
						</a>
					</div>
				</div>
			</Card>
		</form>
	);
}

/** Switches between a text and its changes. */
export function Views({ changes, set }: { changes: boolean; set: (changes: boolean) => void }): ReactElement {
	const l = useJobText().library;
	return (
		<div>
			<div className="segments" role="group" aria-label={l.view}>
				{[false, true].map((c) => (
					<button key={String(c)} type="button" aria-pressed={changes === c} onClick={() => set(c)}>
						{c ? l.changes : l.text}
					</button>
				))}
			</div>
		</div>
	);
}
