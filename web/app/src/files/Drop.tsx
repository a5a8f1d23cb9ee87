import { type ReactElement, useEffect, useEffectEvent, useRef, useState } from "react";
import { isHost } from "../site/model";
import { useText } from "../text";
import { FormDialog } from "../ui/FormDialog";
import { Icon } from "../ui/Icon";
import { TextField } from "../ui/parts";
import { complain } from "../ui/toast";
import { UserField } from "../ui/UserField";
import { makeDownloads } from "./downloads";
import { encode } from "./path";
import { remoteOf } from "./remote";
import { dropped, type Source } from "./sources";
import { summary } from "./Transfers";
import { upload } from "./upload";

/**
 * Takes files dropped anywhere in the window, since the browser would open one
 * that just missed. While they are dragged, it covers its positioned parent.
 */
export function DropZone({ label, take }: { label: string; take: (source: Source) => void }): ReactElement | null {
	const [depth, setDepth] = useState(0);
	const heard = useEffectEvent((e: DragEvent) => {
		if (!e.dataTransfer?.types.includes("Files")) {
			return;
		}
		e.preventDefault();
		if (e.type === "drop") {
			setDepth(0);
			if (document.querySelector("[role=dialog]") === null) {
				take(dropped(e.dataTransfer));
			}
		} else if (e.type !== "dragover") {
			setDepth((n) => Math.max(0, n + (e.type === "dragenter" ? 1 : -1)));
		}
	});
	useEffect(() => {
		const stop = new AbortController();
		for (const type of ["dragenter", "dragover", "dragleave", "drop"] as const) {
			addEventListener(type, (e) => heard(e), { signal: stop.signal });
		}
		return () => stop.abort();
	}, []);
	return depth === 0 ? null : (
		<div className="drop-zone">
			<Icon name="upload" size={28} />
			<bdi>{label}</bdi>
		</div>
	);
}

/** Uploads what is dropped into the Downloads of a desktop's owner. Without one, or if that fails, it asks where to. */
export function Drop(props: { device: string; name: string; user?: string; owner?: string }): ReactElement {
	const t = useText();
	const [source, setSource] = useState<Source>();
	const wanted = useRef(source); // the dialog can be cancelled while it connects
	wanted.current = source;
	const [folder, setFolder] = useState("~");
	const [typedUser, setUser] = useState<string>();
	const user = typedUser ?? props.user ?? "";
	const submit = async (what: Source): Promise<void> => {
		const remote = remoteOf(props.device, user.trim());
		const release = remote.hold();
		try {
			await remote.connect(); // a refusal is shown where the user can be changed
			if (wanted.current === what) {
				upload(remote, encode(folder), what);
			}
		} finally {
			release();
		}
	};
	const take = async (what: Source): Promise<void> => {
		if (!props.owner) {
			setSource(what);
			return;
		}
		const remote = remoteOf(props.device, props.owner);
		const release = remote.hold();
		try {
			upload(remote, await makeDownloads(await remote.connect()), what);
		} catch (error) {
			complain(error);
			setSource(what);
		} finally {
			release();
		}
	};
	if (isHost(props.device)) {
		return <DropZone label={t.hosts.noFiles} take={() => undefined} />;
	}
	return (
		<>
			<DropZone label={t.files.dropTo(props.name)} take={(what) => void take(what)} />
			{source && (
				<FormDialog title={t.files.uploadTo(summary(source.names, t), props.name)} verb={t.files.upload} close={() => setSource(undefined)} submit={() => submit(source)}>
					<TextField label={t.files.folder} note={t.files.folderNote} value={folder} set={setFolder} autoFocus />
					<UserField device={props.device} verb="files" user={user} set={setUser} />
				</FormDialog>
			)}
		</>
	);
}
