import { useQuery } from "@tanstack/react-query";
import { type ReactElement, useState } from "react";
import { snapshots } from "../../api/snapshots";
import { ancestors, baseName, display, encode, join } from "../../files/path";
import type { Backup, Entry, Row } from "../../gen/snapshots_pb";
import { Check } from "../../jobs/fields";
import { finder } from "../../lib/filter";
import { href } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { whenMs } from "../../lib/time";
import { figure } from "../../lib/units";
import { FormDialog } from "../../ui/FormDialog";
import { Icon } from "../../ui/Icon";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { Await, Button, Card, Empty, Name, Note, PageHead, Search, TextField } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { useWorkText } from "../../work/text";
import { isBelow, toggled, topFolder } from "./folders";
import { MachineField } from "./MachineField";
import { follow } from "./service";
import { useText } from "./text";
import { type Task, Work } from "./Work";

const readable = (name: string): string => display(encode(name));

/** Goes through the backups of one row, and restores from them. */
export function Browse({ row }: { row: Row }): ReactElement {
	const { backupStates } = useWorkText().work;
	const t = useText();
	const w = t.backups;
	const language = useLanguage();
	const [backups, setBackups] = useState<Backup[]>([]);
	// The time is always named, so that a backup that arrives meanwhile does not replace the one that is shown.
	const [at, setAt] = useState(row.lastBackup);
	const [folder, setFolder] = useState(topFolder(row.paths));
	const [filter, setFilter] = useState("");
	const [chosen, setChosen] = useState<string[]>([]);
	const [restoring, setRestoring] = useState<string[]>();
	const [task, setTask] = useState<Task>();
	// Each look is in the audit log, so this is not polled.
	const query = useQuery({
		queryKey: ["backup folder", row.node, row.plan, String(at), folder],
		queryFn: ({ signal }) => snapshots.browse({ device: row.node, plan: row.plan, at, paths: [folder] }, { signal }),
		retry: false,
		gcTime: 0,
	});
	if (query.data !== undefined && query.data.backups !== backups) {
		setBackups(query.data.backups); // they stay when a backup lacks the folder
	}
	const size = (n: bigint): string => figure(n, "bytes", t.common.decimal);
	const describe = (b: Backup): string => [whenMs(Number(b.time), language), size(b.bytes), b.partial && backupStates.partial].filter(Boolean).join(" · ");
	const enter = (path: string): void => (setFolder(path), setFilter(""));
	const inherited = chosen.some((p) => isBelow(`${folder}/`, p));
	const cells: Cell<Entry>[] = [
		{
			header: t.common.name,
			cell: (e) => {
				const path = join(folder, e.name);
				const name = <Name className="whole">{readable(e.name)}</Name>;
				return (
					<div className="backup-entry">
						<label className="check">
							<input type="checkbox" aria-label={w.select(readable(e.name))} disabled={inherited} checked={inherited || chosen.includes(path)} onChange={() => setChosen(toggled(chosen, path))} />
						</label>
						<Icon name={e.type === "dir" ? "folder" : "file"} />
						{e.type === "dir" ? (
							<button type="button" onClick={() => enter(path)}>
								{name}
							</button>
						) : (
							name
						)}
					</div>
				);
			},
		},
		{ header: w.size, look: "nowrap", cell: (e) => e.type === "file" && size(e.bytes) },
		{ header: w.modified, hide: "s", look: "nowrap", cell: (e) => whenMs(Number(e.modified), language) },
	];
	return (
		<div className="page">
			<PageHead
				title={<Name className="whole">{`${row.device}, ${row.plan}`}</Name>}
				sub={<a href={href("backups")}>{w.all}</a>}
				actions={
					<>
						<Button onClick={() => setRestoring([])}>{w.restoreAll}</Button>
						<Button look="main" disabled={chosen.length === 0} onClick={() => setRestoring(chosen)}>
							{w.restoreChosen(chosen.length)}
						</Button>
					</>
				}
			/>
			{backups.length > 0 && (
				<div className="backup-time">
					<Select label={w.backupOf} value={String(at)} set={(time) => (setAt(BigInt(time)), setChosen([]))} options={backups.map((b) => [String(b.time), describe(b)])} />
				</div>
			)}
			{backups.some((b) => b.time === at && b.partial) && <Note tone="warn">{w.partial}</Note>}
			{query.data?.warning && (
				<Note tone="warn">
					<Name className="whole">{query.data.warning}</Name>
				</Note>
			)}
			<div className="bar">
				<nav className="bar grow backup-path" aria-label={w.folder}>
					{ancestors(folder).map((path) => (
						<Button key={path} slim look="plain" icon={path === "/" ? "folder" : "right"} aria-current={path === folder ? "location" : undefined} onClick={() => enter(path)}>
							<Name>{readable(baseName(path)) || "/"}</Name>
						</Button>
					))}
				</nav>
				<Search value={filter} set={setFilter} label={w.filterFolder} />
			</div>
			<Card flush>
				<Await query={query}>
					{({ entries, more }) => {
						const has = finder(filter);
						const found = entries.filter((e) => has(e.name));
						return (
							<>
								{found.length === 0 ? (
									<Empty icon="folder" title={filter ? t.common.noMatch : w.emptyFolder} />
								) : (
									<More rows={found} first={200}>
										{(some) => <List rows={some} id={(e) => e.name} cells={cells} />}
									</More>
								)}
								{more > 0n && <footer>{w.more(Number(more))}</footer>}
							</>
						);
					}}
				</Await>
			</Card>
			{restoring && <Restore row={row} at={at} paths={restoring} start={setTask} close={() => setRestoring(undefined)} />}
			{task && <Work task={task} close={() => setTask(undefined)} />}
		</div>
	);
}

/** Asks where to restore. It stays open where a trial without writing is refused. */
function Restore({ row, at, paths, start, close }: { row: Row; at: bigint; paths: string[]; start: (task: Task) => void; close: () => void }): ReactElement {
	const w = useText().backups;
	const language = useLanguage();
	const [target, setTarget] = useState(row.device);
	const [dir, setDir] = useState("");
	const [overwrite, setOverwrite] = useState(false);
	const [keepGoing, setKeepGoing] = useState(false);
	const [numericOwners, setNumericOwners] = useState(false);
	const submit = async (): Promise<void> => {
		const request = { wanted: { device: row.node, plan: row.plan, at, paths }, target: target.trim(), dir: dir.trim(), overwrite, keepGoing, numericOwners };
		// With numbers, the trial spares the store a listing of all files.
		await follow(() => snapshots.restore({ ...request, dryRun: true, numericOwners: true }));
		start({ title: w.restoring(request.target), done: w.restored, open: (call) => snapshots.restore(request, call) });
	};
	return (
		<FormDialog title={w.restoreTitle(whenMs(Number(at), language))} verb={w.restore} close={close} submit={submit}>
			<div className="pasted small" tabIndex={0}>
				<Name className="whole">{paths.map(readable).join("\n") || w.everything}</Name>
			</div>
			<MachineField label={w.target} customer={row.customer} value={target} set={setTarget} />
			<TextField label={w.targetFolder} note={w.targetNote} className="mono" placeholder="/srv/restored" value={dir} set={setDir} required autoFocus />
			<Check label={w.overwrite} checked={overwrite} set={setOverwrite} />
			{overwrite && <Note tone="warn">{w.overwriteWhat}</Note>}
			{overwrite && <Check label={w.keepGoing} checked={keepGoing} set={setKeepGoing} />}
			<Check label={w.numericOwners} checked={numericOwners} set={setNumericOwners} />
			{numericOwners && <Note tone="warn">{w.numericOwnersWhat}</Note>}
		</FormDialog>
	);
}
