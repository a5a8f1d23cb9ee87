import { base64Decode } from "@bufbuild/protobuf/wire";
import { type ReactElement, useEffect, useState } from "react";
import { refusal } from "../api/fault";
import { Editor } from "../editor/Editor";
import { useAct } from "../lib/act";
import { download as saveHere } from "../lib/download";
import { useText } from "../text";
import { Confirm, Dialog } from "../ui/Dialog";
import { Button, Fault, Loading, Note } from "../ui/parts";
import { say } from "../ui/toast";
import { decodeText, encodeText, type Format, unstorable } from "./encoding";
import { display, join } from "./path";
import type { Remote } from "./remote";
import { type Access, codeOf } from "./socket";
import { download } from "./transfer";

/** remotefs.MaxEdit, in MiB. */
const maxEdit = 1;

interface Draft {
	original: string;
	text: string;
	format: Format;
	version: string;
	access: Access;
}

/** Unsaved changes outlive the dialog, which the browser's Back button closes without asking. */
const drafts = new Map<string, Draft>();

addEventListener("beforeunload", (e) => drafts.size > 0 && e.preventDefault());

export default function EditDialog({ remote, folder, name, close }: { remote: Remote; folder: string; name: string; close: () => void }): ReactElement {
	const t = useText();
	const path = join(folder, name);
	const key = `${remote.device}:${path}`;
	const [draft, setDraft] = useState(drafts.get(key));
	const [binary, setBinary] = useState(false);
	const [leaving, setLeaving] = useState(false);
	const { busy, error, run } = useAct();
	const dirty = draft !== undefined && draft.text !== draft.original;
	const code = error === null ? undefined : codeOf(error);
	const conflict = code === "file-changed" || code === "file-exists";
	const gone = draft !== undefined && code === "file-missing";

	const keep = (next: Draft | undefined): void => {
		setDraft(next);
		if (next !== undefined && next.text !== next.original) {
			drafts.set(key, next);
		} else {
			drafts.delete(key);
		}
	};
	const load = async (): Promise<void> => {
		const { content, version, access } = await remote.call("load", { path });
		const file = decodeText(base64Decode(content));
		setBinary(file === undefined);
		keep(file && { ...file, original: file.text, version, access });
	};
	const finish = async (): Promise<void> => {
		drafts.delete(key);
		close();
	};
	const save = async ({ text, format, version, access }: Draft, recreate = false): Promise<void> => {
		const odd = unstorable(text, format);
		if (odd !== undefined) {
			throw refusal(t.files.unstorable(odd, format.encoding));
		}
		const content = encodeText(text, format);
		if (content.length > maxEdit * 2 ** 20) {
			throw refusal(t.files.tooLong(maxEdit));
		}
		await (recreate ? remote.call("recreate", { path, access }, { content }) : remote.call("save", { path, version }, { content }));
		say(t.files.saved(display(name)));
		remote.reload();
		await finish();
	};
	const downloadText = ({ text, format }: Draft): void =>
		saveHere(display(name), unstorable(text, format) === undefined ? encodeText(text, format) : new TextEncoder().encode(text));
	useEffect(() => {
		if (draft === undefined) {
			void run(load);
		}
	}, []); // another file is another dialog

	const leave = (): void => (dirty ? setLeaving(true) : close());
	const { encoding, bom, lineEnd } = draft?.format ?? {};
	return (
		<Dialog
			open
			close={leave}
			title={<bdi>{display(name)}</bdi>}
			className={draft && "file-editor"}
			footer={
				<>
					<span className="aside small dim">{[encoding, bom && "BOM", lineEnd === "mixed" ? t.files.mixed : lineEnd].filter(Boolean).join(" · ")}</span>
					<Button onClick={leave}>{t.common.cancel}</Button>
					{draft !== undefined && error !== null && (
						<Button icon="save" onClick={() => downloadText(draft)}>
							{t.files.downloadText}
						</Button>
					)}
					{draft === undefined ? (
						<Button look="main" icon="save" onClick={() => (download(remote, folder, [path]), close())}>
							{t.files.download}
						</Button>
					) : gone ? (
						// It takes the place of Save, so a double click must not reach it.
						<Button look="main" onClick={(e) => e.detail < 2 && void run(() => save(draft, true))}>
							{t.files.createAgain}
						</Button>
					) : conflict ? (
						<>
							<Button onClick={() => void run(load)}>{t.files.loadTheirs}</Button>
							{/* It takes the place of Save, so a double click must not reach it. */}
							<Button look="danger-main" onClick={(e) => e.detail < 2 && void run(() => save({ ...draft, version: "" }))}>
								{t.files.overwrite}
							</Button>
						</>
					) : (
						<Button look="main" disabled={busy || !dirty} onClick={() => void run(() => save(draft))}>
							{t.files.save}
						</Button>
					)}
				</>
			}
		>
			{error !== null && <Fault error={error} />}
			{gone && <Note>{draft.access.mayHaveAcl ? t.files.goneWithAcl : t.files.gone}</Note>}
			{binary && <Note>{t.files.binary}</Note>}
			{draft === undefined ? (
				busy && <Loading />
			) : (
				<div
					className="file-text"
					inert={busy}
					onKeyDown={(e) => {
						if ((e.ctrlKey || e.metaKey) && e.key === "s") {
							e.preventDefault();
							void (dirty && run(() => save(draft)));
						}
					}}
				>
					<Editor plain text={draft.text} label={display(name)} change={(text) => keep({ ...draft, text })} />
				</div>
			)}
			<Confirm open={leaving} close={() => setLeaving(false)} title={t.files.discardTitle} verb={t.files.discard} danger act={finish}>
				<p>{t.files.discardWhat}</p>
			</Confirm>
		</Dialog>
	);
}
