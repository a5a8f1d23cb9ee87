import { type ReactElement, useState } from "react";
import { refresh } from "../../api/polled";
import { sourceService } from "../../api/sources";
import { decodeText } from "../../files/encoding";
import type { ListedProfile } from "../../gen/sources_pb";
import { EditButton } from "../../site/parts";
import { Answer } from "../../ui/Answer";
import { Confirm } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { List } from "../../ui/List";
import { Card, Field, Name, TextField } from "../../ui/parts";
import { useProfiles } from "./queries";
import { useText } from "./text";

const nameOf = (p: ListedProfile): string => p.profile?.name ?? "";

/** The SNMP profiles. A built-in one is a start for one's own. */
export function Profiles(): ReactElement {
	const t = useText();
	const w = t.profiles;
	const answer = useProfiles();
	const listed = answer.data ?? [];
	const [draft, setDraft] = useState<{ name: string; text: string; listed: ListedProfile[] }>();
	const [removing, setRemoving] = useState<string>();
	const open = (p: ListedProfile): void => setDraft({ name: p.author === "" ? "" : nameOf(p), text: decodeText(p.profile?.text ?? new Uint8Array())?.text ?? "", listed });
	// Only what was listed when the dialog opened may be replaced.
	const save = ({ name, text, listed: opened }: NonNullable<typeof draft>): Promise<unknown> =>
		sourceService.saveProfile({ name: name.trim(), text: new TextEncoder().encode(text), ifRevision: opened.find((p) => nameOf(p) === name.trim())?.revision ?? 0n });
	const changed = (): Promise<void> => refresh("profiles");
	return (
		<Card
			title={w.title}
			flush
			actions={
				<EditButton icon="plus" onClick={() => setDraft({ name: "", text: "", listed })}>
					{w.add}
				</EditButton>
			}
		>
			<Answer of={answer}>
				{(profiles) => (
					<List
						rows={profiles}
						id={(p) => `${nameOf(p)} ${p.author}`}
						cells={[
							{ header: t.common.name, cell: (p) => <Name>{nameOf(p)}</Name> },
							{ header: w.reads, hide: "s", cell: (p) => <Name className="whole dim">{p.profile?.summary ?? ""}</Name> },
							{ header: w.author, cell: (p) => (p.author === "" ? <span className="dim">{w.builtIn}</span> : <Name>{p.author}</Name>) },
							{
								header: t.sources.actions,
								acts: true,
								cell: (p) => (
									<div className="row-acts site-acts">
										<EditButton icon={p.author === "" ? "copy" : "pencil"} label={p.author === "" ? w.copy(nameOf(p)) : t.edit.title(nameOf(p))} onClick={() => open(p)} />
										{p.author !== "" && <EditButton icon="trash" label={t.sources.removeIt(nameOf(p))} onClick={() => setRemoving(nameOf(p))} />}
									</div>
								),
							},
						]}
					/>
				)}
			</Answer>
			<footer>{w.what}</footer>
			{draft && (
				<FormDialog
					title={w.one}
					verb={t.edit.sign}
					close={() => setDraft(undefined)}
					submit={() => save(draft).then(changed)}
				>
					<TextField label={t.common.name} note={w.nameNote} value={draft.name} set={(name) => setDraft({ ...draft, name })} required autoFocus />
					<Field label="YAML">
						{(id) => <textarea id={id} className="input mono" rows={14} wrap="off" spellCheck={false} required value={draft.text} onChange={(e) => setDraft({ ...draft, text: e.target.value })} />}
					</Field>
				</FormDialog>
			)}
			{removing !== undefined && (
				<Confirm open close={() => setRemoving(undefined)} title={`${t.sources.removeIt(removing)}?`} verb={t.sources.remove} danger act={() => sourceService.removeProfile({ name: removing }).then(changed)}>
					<p>{w.removeWhat}</p>
				</Confirm>
			)}
		</Card>
	);
}
