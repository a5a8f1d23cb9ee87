import { DropdownMenu } from "radix-ui";
import { createContext, type KeyboardEvent, type ReactElement, use, useMemo, useRef, useState } from "react";
import { useWindows } from "../api/queries";
import { finder } from "../lib/filter";
import { useNarrow } from "../lib/narrow";
import { useLanguage } from "../lib/settings";
import { bytes, whenMs } from "../lib/time";
import { useText } from "../text";
import { Icon } from "../ui/Icon";
import { Button, Empty, Name } from "../ui/parts";
import { type Column, VirtualTable } from "../ui/VirtualTable";
import { display, join } from "./path";
import { folderHref, type Remote } from "./remote";
import type { Entry } from "./socket";

export type Action = "edit" | "download" | "rename" | "delete";

interface Row extends Entry {
	id: string;
	label: string;
	/** Its place by name, folders first. */
	rank: number;
}

interface Props {
	remote: Remote;
	folder: string;
	entries: Entry[];
	filter: string;
	act: (action: Action, entries: Entry[]) => void;
}

/** Cells read what changes from here: new columns would sort all rows again. */
const Shared = createContext<(Props & { selected: ReadonlySet<string>; toggle: (name: string) => void }) | null>(null);

export function Listing(props: Props): ReactElement {
	const { entries, filter, act } = props;
	const t = useText();
	const language = useLanguage();
	const [selected, setSelected] = useState<ReadonlySet<string>>(new Set());
	const rows = useMemo(() => {
		const { compare } = new Intl.Collator(language, { numeric: true });
		return entries
			.toSorted((a, b) => Number(b.kind === "folder") - Number(a.kind === "folder") || compare(a.name, b.name))
			.map((e, rank): Row => ({ ...e, id: `/${e.name}`, label: display(e.name), rank })); // a bare "__proto__" is no safe key
	}, [entries, language]);
	const keep = useMemo(() => {
		const has = finder(filter);
		return (row: Row) => has(row.label);
	}, [filter]);
	// Windows has access lists, of which a Unix mode tells nothing.
	const windows = useWindows([props.remote.device]);
	const columns = useMemo(
		(): Column<Row>[] => [
			{ id: "name", header: t.common.name, value: (r) => r.rank, cell: (r) => <NameCell row={r} /> },
			{ id: "size", header: t.files.size, value: (r) => r.size, right: true, cell: (r) => (r.kind === "file" ? bytes(r.size, t.common.decimal) : "–") },
			{ id: "modified", header: t.files.modified, value: (r) => r.modified, hide: "s", right: true, cell: (r) => whenMs(r.modified * 1000, language) },
			...(windows ? [] : [{ id: "mode", header: t.files.mode, hide: "m", cell: (r) => <span className="mono small">{r.mode}</span> } satisfies Column<Row>]),
			{ id: "actions", header: "", right: true, cell: (r) => <Actions row={r} /> },
		],
		[t, language, windows],
	);
	const toggle = (name: string): void => {
		const next = new Set(selected);
		setSelected(next.delete(name) ? next : next.add(name));
	};
	const visible = rows.filter(keep);
	const chosen = visible.filter((r) => selected.has(r.name));
	return (
		<Shared value={{ ...props, selected, toggle }}>
			<VirtualTable
				rows={rows}
				keep={keep}
				columns={columns}
				label={t.files.title}
				narrow={useNarrow()}
				sorted={{ id: "name", desc: false }}
				empty={
					rows.length === 0 ? (
						<Empty icon="folder" title={t.files.empty}>
							{t.files.emptyHint}
						</Empty>
					) : (
						<Empty icon="search" title={t.common.noMatch}>
							{t.common.noMatchHint}
						</Empty>
					)
				}
			/>
			<footer className="bar small">
				<span className="dim" role="status">
					{chosen.length > 0 ? t.edit.selected(chosen.length) : t.files.items(visible.length)}
				</span>
				{chosen.length > 0 && (
					<>
						<Button slim icon="save" onClick={() => act("download", chosen)}>
							{t.files.download}
						</Button>
						<Button slim look="danger" icon="trash" onClick={() => act("delete", chosen)}>
							{t.files.delete}
						</Button>
						<Button slim look="plain" onClick={() => setSelected(new Set())}>
							{t.edit.none}
						</Button>
					</>
				)}
			</footer>
		</Shared>
	);
}

function NameCell({ row }: { row: Row }): ReactElement | null {
	const t = useText();
	const shared = use(Shared);
	if (shared === null) {
		return null;
	}
	const { remote, folder, act, selected, toggle } = shared;
	const isFolder = row.kind === "folder";
	const keys = (e: KeyboardEvent): void => {
		const action = { F2: () => act("rename", [row]), Delete: () => act("delete", [row]), " ": () => toggle(row.name) }[e.key];
		if (action !== undefined) {
			e.preventDefault();
			action();
		}
	};
	return (
		<span className={`file-name ${row.kind}`}>
			<input type="checkbox" className="choose" aria-label={t.edit.select(row.label)} checked={selected.has(row.name)} onChange={() => toggle(row.name)} />
			<Icon name={isFolder ? "folder" : "file"} />
			<a
				className="name"
				title={row.label}
				href={folderHref(remote, isFolder ? join(folder, row.name) : folder)}
				onClick={isFolder ? undefined : (e) => (e.preventDefault(), act("edit", [row]))}
				onKeyDown={keys}
			>
				<bdi>{row.label}</bdi>
			</a>
			{row.link !== undefined && <Name className="dim small">{`→ ${display(row.link)}`}</Name>}
		</span>
	);
}

const actions: Record<Entry["kind"], Action[]> = {
	file: ["download", "edit", "rename", "delete"],
	folder: ["download", "rename", "delete"],
	other: ["rename", "delete"],
};

function Actions({ row }: { row: Row }): ReactElement {
	const t = useText();
	const shared = use(Shared);
	const chosen = useRef<Action>(null);
	// A dialog opens once the button has the focus again, so that it returns there.
	const closed = (): void => queueMicrotask(() => chosen.current && shared?.act(chosen.current, [row]));
	return (
		<DropdownMenu.Root modal={false} onOpenChange={(open) => open && (chosen.current = null)}>
			<DropdownMenu.Trigger asChild onKeyDown={(e) => e.key === "ArrowDown" && e.preventDefault()}>
				<Button look="plain" slim icon="more" aria-label={t.files.actions(row.label)} />
			</DropdownMenu.Trigger>
			<DropdownMenu.Portal>
				<DropdownMenu.Content className="menu" align="end" onCloseAutoFocus={closed}>
					{actions[row.kind].map((action) => (
						<DropdownMenu.Item key={action} onSelect={() => (chosen.current = action)}>
							{t.files[action]}
						</DropdownMenu.Item>
					))}
				</DropdownMenu.Content>
			</DropdownMenu.Portal>
		</DropdownMenu.Root>
	);
}
