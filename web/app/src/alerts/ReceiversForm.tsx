import { createClient } from "@connectrpc/connect";
import { type ReactElement, type ReactNode, useId, useState } from "react";
import { transport } from "../api/clients";
import { type Polled, refresh, usePolled } from "../api/polled";
import { useWhoami } from "../api/queries";
import { Editor } from "../editor/Editor";
import { ReceiverService, type ReceiversFile } from "../gen/receivers_pb";
import { useAct } from "../lib/act";
import { Dialog } from "../ui/Dialog";
import { Button, Fault, Note } from "../ui/parts";
import { say } from "../ui/toast";
import type { Edit } from "./file";
import { useText } from "./text";

const service = createClient(ReceiverService, transport);

/** The file with placeholders for its secrets. Only admins get it. */
export const useReceiversFile = (): Polled<ReceiversFile> =>
	usePolled(["receivers", "file"], (call) => service.edit({}, call), { every: 30_000, enabled: useWhoami().data?.admin ?? false });

/** A customer's own file, which its managers write. */
export const useCustomersFile = (customer: string): Polled<ReceiversFile> => usePolled(["receivers", "file", customer], (call) => service.edit({ customer }, call), { every: 30_000 });

/** A dialog that edits the file as it was when the dialog opened, and shows the change before it is signed. With owner, it is that customer's own file. */
export function ReceiversForm(props: { title: string; owner?: string; file: ReceiversFile; edits: () => Edit[]; close: () => void; children: ReactNode }): ReactElement {
	const t = useText();
	const w = t.told;
	const id = useId();
	const [ifRevision] = useState(props.file.uniqueRevision);
	const [shown, setShown] = useState<{ edits: Edit[]; file: ReceiversFile }>();
	const { busy, error, run, forget } = useAct();
	const submit = async (): Promise<void> => {
		if (shown === undefined) {
			const edits = props.edits();
			return setShown({ edits, file: await service.edit({ customer: props.owner, edits, ifRevision, dryRun: true }) });
		}
		await service.edit({ customer: props.owner, edits: shown.edits, ifRevision });
		say(w.saved);
		await refresh("receivers");
		props.close();
	};
	const back = (): void => {
		forget();
		setShown(undefined);
	};
	return (
		<Dialog
			open
			close={props.close}
			title={props.title}
			footer={
				<>
					<Button onClick={shown ? back : props.close}>{shown ? w.back : t.common.cancel}</Button>
					<Button look="main" type="submit" form={id} disabled={busy}>
						{shown ? t.edit.sign : t.edit.review}
					</Button>
				</>
			}
		>
			<form
				id={id}
				className="stack"
				onSubmit={(e) => {
					e.preventDefault();
					void run(submit);
				}}
			>
				<div hidden={shown !== undefined}>
					<div className="stack">{props.children}</div>
				</div>
				{shown && <Change file={shown.file} />}
				{error !== null && <Fault error={error} />}
			</form>
		</Dialog>
	);
}

function Change({ file }: { file: ReceiversFile }): ReactElement {
	const w = useText().told;
	return (
		<>
			{file.warnings.map((warning) => (
				<Note key={warning} tone="warn">
					<bdi>{warning}</bdi>
				</Note>
			))}
			{file.text === file.before ? (
				<p>{w.same}</p>
			) : (
				<div className="editor-box low">
					<Editor plain text={file.text} against={file.before} label={w.file} />
				</div>
			)}
		</>
	);
}
