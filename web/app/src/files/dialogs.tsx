import { type ReactElement, useEffect, useRef, useState } from "react";
import { refusal } from "../api/fault";
import { go } from "../lib/router";
import { useText } from "../text";
import { Confirm } from "../ui/Dialog";
import { FormDialog } from "../ui/FormDialog";
import { TextField } from "../ui/parts";
import { UserField } from "../ui/UserField";
import { display, editable, encode, isName, join } from "./path";
import { folderHref, type Remote } from "./remote";
import { type Entry } from "./socket";
import { summary } from "./Transfers";

interface Props {
	remote: Remote;
	folder: string;
	close: () => void;
}

/** Renames entry, or makes a folder if there is none. */
export function NameDialog({ remote, folder, close, entry }: Props & { entry?: Entry }): ReactElement {
	const t = useText();
	const [name, setName] = useState(editable(entry?.name ?? ""));
	const submit = async (): Promise<void> => {
		if (!isName(name)) {
			throw refusal(t.files.badName);
		}
		const to = join(folder, encode(name));
		if (entry === undefined) {
			await remote.call("mkdir", { path: to });
		} else if (entry.name !== encode(name)) {
			await remote.call("rename", { path: join(folder, entry.name), to });
		}
		remote.reload();
	};
	return (
		<FormDialog title={entry ? t.files.renameTitle(display(entry.name)) : t.files.newFolder} verb={entry ? t.files.rename : t.files.create} close={close} submit={submit}>
			<TextField label={t.common.name} value={name} set={setName} onFocus={(e) => e.target.select()} maxLength={255} required autoFocus />
		</FormDialog>
	);
}

/** Closing it stops a deletion that is under way. */
export function DeleteDialog({ remote, folder, close, entries }: Props & { entries: Entry[] }): ReactElement {
	const t = useText();
	const stop = useRef<AbortController>(null);
	useEffect(() => () => stop.current?.abort(), []);
	const names = entries.map((e) => e.name);
	const remove = (): Promise<unknown> => {
		stop.current = new AbortController();
		return remote.call("remove", { paths: names.map((name) => join(folder, name)) }, { signal: stop.current.signal }).finally(() => remote.reload());
	};
	return (
		<Confirm open close={close} title={t.files.deleteTitle(summary(names, t))} verb={t.files.delete} danger act={remove}>
			<p>
				{entries.some((e) => e.kind === "folder" && e.link === undefined) && t.files.deleteFolders} {t.files.deleteWhat}
			</p>
		</Confirm>
	);
}

/** Opens another folder, or opens it as another user. */
export function GoDialog({ remote, folder, close, focus }: Props & { focus: "folder" | "user" }): ReactElement {
	const t = useText();
	const [path, setPath] = useState(editable(folder));
	const [user, setUser] = useState(remote.user);
	const submit = async (): Promise<void> => go(folderHref({ device: remote.device, user: user.trim() }, path === editable(folder) ? folder : encode(path)));
	return (
		<FormDialog title={focus === "user" ? t.files.changeUser : t.files.goTo} verb={t.terminal.open} close={close} submit={submit}>
			{focus === "user" ? (
				<UserField device={remote.device} verb="files" user={user} set={setUser} autoFocus />
			) : (
				<TextField label={t.files.folder} note={t.files.folderNote} value={path} set={setPath} onFocus={(e) => e.target.select()} maxLength={4096} autoFocus />
			)}
		</FormDialog>
	);
}
