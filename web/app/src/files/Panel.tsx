import { useQuery } from "@tanstack/react-query";
import { type ReactElement, useEffect, useRef, useState } from "react";
import { problemOf } from "../api/fault";
import type { Device } from "../gen/local_pb";
import { isFocusIdle } from "../lib/focus";
import { later } from "../lib/later";
import { go, useRoute } from "../lib/router";
import { useStore } from "../lib/store";
import { useText } from "../text";
import { Button, Fault, Loading, Name, Search } from "../ui/parts";
import { say } from "../ui/toast";
import { asksForUser, Refusal } from "../ui/UserField";
import { Waiting } from "../ui/Waiting";
import { DeleteDialog, GoDialog, NameDialog } from "./dialogs";
import { DropZone } from "./Drop";
import { type Action, Listing } from "./Listing";
import { ancestors, baseName, display, join, resolve } from "./path";
import { folderHref, type Remote, remoteOf } from "./remote";
import type { Entry } from "./socket";
import { picked, type Source } from "./sources";
import { download } from "./transfer";
import { upload } from "./upload";

const EditDialog = later(() => import("./EditDialog"), Waiting);

/** A device's files. The folder and the user are in the address. */
export function FilePanel({ device }: { device: Device }): ReactElement {
	const t = useText();
	const { query } = useRoute();
	const remote = remoteOf(device.id, query.get("user") ?? "");
	const path = query.get("path") ?? "~";
	const { opened, error } = useStore(remote.state);
	const [changing, setChanging] = useState(false);
	const connect = (): void => void remote.connect().catch(() => undefined); // the state has the error
	useEffect(() => {
		const release = remote.hold();
		connect();
		return release;
	}, [remote]);
	useEffect(() => {
		if (device.online && error !== undefined && problemOf(error).kind === "unavailable") {
			connect();
		}
	}, [device.online]); // when it comes back, not at each error

	const folder = resolve(path, opened?.home ?? "/");
	const failure = error !== undefined && (
		<div className="pad stack">
			<Refusal problem={problemOf(error)} device={device.id} verb="files" choose={(user) => go(folderHref({ device: device.id, user }, path))} />
			<div className="bar">
				{!asksForUser(problemOf(error)) && (
					<Button icon="refresh" onClick={connect}>
						{t.common.again}
					</Button>
				)}
				{problemOf(error).kind !== "unavailable" && <Button onClick={() => setChanging(true)}>{t.files.changeUser}</Button>}
			</div>
		</div>
	);
	return (
		<section className="card file-panel" aria-label={t.files.title}>
			{opened === undefined ? (
				failure || <Loading />
			) : (
				<Folder key={`${remote.user}:${folder}`} remote={remote} folder={folder} user={opened.user} changeUser={() => setChanging(true)} failure={failure} />
			)}
			{changing && <GoDialog remote={remote} folder={path} focus="user" close={() => setChanging(false)} />}
		</section>
	);
}

function Folder(props: { remote: Remote; folder: string; user: string; changeUser: () => void; failure: ReactElement | false }): ReactElement {
	const { remote, folder, failure } = props;
	const t = useText();
	const head = useRef<HTMLDivElement>(null);
	const [filter, setFilter] = useState("");
	const [dialog, setDialog] = useState<{ kind: Action | "mkdir" | "go"; entries?: Entry[] }>();
	const list = useQuery({
		queryKey: ["files", remote.device, remote.user, folder],
		queryFn: ({ signal }) => remote.call("list", { path: folder }, { signal }),
		enabled: !failure,
		staleTime: 0,
		gcTime: 0,
		retry: false,
	});
	useEffect(() => {
		// The row that had the focus is gone after opening a folder, renaming or deleting.
		// The table draws its rows only once it has measured itself.
		const frame = requestAnimationFrame(() => {
			const find = (selector: string) => head.current?.parentElement?.querySelector<HTMLElement>(selector);
			if (list.data !== undefined && isFocusIdle()) {
				(find("[data-row] a") ?? find("[aria-current]"))?.focus({ preventScroll: true });
			}
		});
		return () => cancelAnimationFrame(frame);
	}, [list.data]);
	const act = (kind: Action, entries: Entry[]): void => {
		if (kind === "download") {
			download(remote, folder, entries.map((e) => join(folder, e.name)));
		} else {
			setDialog({ kind, entries });
		}
	};
	const take = (source: Source): void => upload(remote, folder, source);
	const common = { remote, folder, close: () => setDialog(undefined) };
	const { kind, entries = [] } = dialog ?? {};
	return (
		<>
			<div className="file-head" ref={head}>
				<div className="bar">
					<nav className="crumbs" aria-label={t.files.path}>
						{ancestors(folder).map((path) => (
							<a key={path} href={folderHref(remote, path)} aria-current={path === folder ? "location" : undefined}>
								<Name>{display(baseName(path)) || "/"}</Name>
							</a>
						))}
						<Button slim look="plain" icon="pencil" aria-label={t.files.goTo} onClick={() => setDialog({ kind: "go" })} />
					</nav>
					<Button slim look="plain" icon="owner" title={t.files.changeUser} onClick={props.changeUser}>
						<Name>{t.terminal.as(props.user)}</Name>
					</Button>
					<Button slim look="plain" icon="refresh" aria-label={t.files.reload} onClick={() => void list.refetch()} />
				</div>
				{!failure && (
					<div className="bar file-tools">
						<Search value={filter} set={setFilter} label={t.files.filter} />
						<Button icon="plus" onClick={() => setDialog({ kind: "mkdir" })}>
							{t.files.newFolder}
						</Button>
						<Picker folders take={take} />
						<Picker take={take} />
					</div>
				)}
			</div>
			{failure ||
				(list.error && !list.isFetching ? (
					<div className="pad">
						<Fault error={list.error} again={() => void list.refetch()} />
					</div>
				) : list.data === undefined ? (
					<Loading />
				) : (
					<Listing remote={remote} folder={folder} entries={list.data} filter={filter} act={act} />
				))}
			<DropZone label={t.files.dropTo(display(folder))} take={take} />
			{kind === "go" && <GoDialog {...common} focus="folder" />}
			{(kind === "mkdir" || kind === "rename") && <NameDialog {...common} entry={entries[0]} />}
			{kind === "delete" && <DeleteDialog {...common} entries={entries} />}
			{kind === "edit" && entries[0] && <EditDialog {...common} name={entries[0].name} />}
		</>
	);
}

function Picker({ folders = false, take }: { folders?: boolean; take: (source: Source) => void }): ReactElement {
	const t = useText();
	const input = useRef<HTMLInputElement>(null);
	return (
		<>
			<Button look={folders ? undefined : "main"} icon={folders ? "folder" : "upload"} onClick={() => input.current?.click()}>
				{folders ? t.files.uploadFolder : t.files.uploadFiles}
			</Button>
			<input
				ref={input}
				type="file"
				hidden
				multiple
				{...(folders && { webkitdirectory: "" })}
				onChange={(e) => {
					if (folders && e.target.files?.length === 0) {
						say(t.files.filesOnly);
					}
					take(picked(e.target.files ?? []));
					e.target.value = ""; // or the same file could not be picked again
				}}
			/>
		</>
	);
}
