import { Tabs } from "radix-ui";
import { type ReactElement, useEffect, useRef, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import type { Polled } from "../../api/polled";
import { register, rowHref, useMayWrite, useRegister, useTables } from "../../api/register";
import { DropZone } from "../../files/Drop";
import type { Source } from "../../files/sources";
import type { ListRowsResponse, Row, Table } from "../../gen/register_pb";
import { useCustomer } from "../../lib/customer";
import { go } from "../../lib/router";
import { factOf } from "../../lib/row";
import { useSettled } from "../../lib/settled";
import { useWords } from "../../text/register";
import { word } from "../../text/word";
import { Dialog } from "../../ui/Dialog";
import { RegisterAnswer } from "../../ui/Freshness";
import { type Cell, List } from "../../ui/List";
import { Badge, Button, Card, Empty, Name, Note, PageHead, Search } from "../../ui/parts";
import { RowForm } from "../../ui/RowForm";
import { RowLink, RowValue } from "../../ui/RowLink";
import { TabList } from "../../ui/TabList";
import { complain, say } from "../../ui/toast";
import { type Filters, listHref, useFilters } from "./address";
import { Export } from "./Export";
import { History } from "./History";
import { ImportDialog } from "./ImportDialog";
import { useText } from "./text";

const perPage = 50;

/** The one list for all tables. The node searches, sorts and pages. Without a table it shows the rows of all. */
export function RowList({ table: name }: { table: string }): ReactElement {
	const t = useText();
	const words = useWords();
	const customer = useCustomer();
	const tables = useTables().data;
	const table = tables?.tables.find((one) => one.name === name);
	const mayWrite = useMayWrite();
	const [filters, setFilters] = useFilters(name);
	const { q = "", sort = "", page: pageWord, ...where } = filters;
	const page = Math.max(1, Math.min(Math.trunc(Number(pageWord)) || 1, 1e6));
	const request = { table: name, customer, search: q, where, sort: sort.replace(/^-/, ""), descending: sort.startsWith("-"), offset: (page - 1) * perPage, limit: perPage };
	const answer = useRegister(["list", request], async (call) => ({ ...(await register.list(request, call)), request }), { keep: true });
	// Rows stay while the next page is fetched, but not below another table's columns or another customer's name.
	const rows: Polled<ListRowsResponse> = answer.data?.request.table === name && answer.data.request.customer === customer ? answer : { ...answer, data: undefined };
	const lastPage = Math.max(1, Math.ceil((rows.data?.total ?? 0) / perPage));
	const beyond = rows.data?.rows.length === 0 && answer.data?.request.offset === request.offset && page > lastPage;
	useEffect(() => void (beyond && setFilters({ ...filters, page: String(lastPage) })), [beyond]);

	const [dialog, setDialog] = useState<"add" | "history" | File>();
	const close = (): void => setDialog(undefined);
	const chooser = useRef<HTMLInputElement>(null);
	const top = useRef<HTMLDivElement>(null);
	const writes = mayWrite && table !== undefined;
	const filtered = q !== "" || Object.keys(where).length > 0;
	const take = (source: Source): void =>
		void source.read(new AbortController().signal).then(({ files }) => (files.length === 1 ? setDialog(files[0]?.file) : say(t.rowList.oneFile)), complain);
	const turn = (to: number): void => {
		setFilters({ ...filters, page: String(to) });
		top.current?.scrollIntoView();
	};

	const list = ({ rows: shown, total }: ListRowsResponse): ReactElement => (
		<>
			{writes && !filtered && total === shown.length && total > 0 && shown.every((r) => r.automatic) && <Note>{t.rowList.onlyAutomatic}</Note>}
			<Card flush>
				{total > 0 ? (
					<>
						<Rows {...{ table, sort }} rows={shown} setSort={(by) => setFilters({ ...filters, sort: by, page: "" })} />
						<footer>
							<span className="grow num" role="status">
								{t.rowList.range(words.number(Math.min(request.offset + 1, total)), words.number(Math.min(request.offset + perPage, total)), words.number(total))}
							</span>
							{lastPage > 1 && (
								<>
									<Button slim icon="left" disabled={page <= 1} onClick={() => turn(page - 1)}>
										{t.rowList.previous}
									</Button>
									<Button slim icon="right" disabled={page >= lastPage} onClick={() => turn(page + 1)}>
										{t.rowList.next}
									</Button>
								</>
							)}
						</footer>
					</>
				) : filtered ? (
					<Empty icon="search" title={t.rowList.noMatch} action={<Button onClick={() => setFilters({})}>{t.rowList.clear}</Button>} />
				) : (
					<Empty
						icon={writes ? "upload" : "register"}
						title={t.rowList.empty}
						action={
							writes && (
								<Button icon="file" onClick={() => chooser.current?.click()}>
									{t.rowList.choose}
								</Button>
							)
						}
					>
						{writes ? t.rowList.dropHere : undefined}
					</Empty>
				)}
			</Card>
		</>
	);
	return (
		<div className="page register-list" ref={top}>
			<PageHead
				title={t.rowList.title}
				sub={table ? word(t.rowList.about, name) : t.rowList.sub}
				actions={
					table && (
						<>
							{!writes && <Badge>{t.rowList.readOnly}</Badge>}
							<Button icon="sessions" onClick={() => setDialog("history")}>
								{t.rowHistory.title}
							</Button>
							<Export query={request} />
							{writes && (
								<>
									<Button icon="upload" onClick={() => chooser.current?.click()}>
										{t.rowList.import}
									</Button>
									<Button look="main" icon="plus" onClick={() => setDialog("add")}>
										{t.register.add(words.one(name))}
									</Button>
								</>
							)}
						</>
					)
				}
			/>
			{tables === undefined ? (
				<RegisterAnswer of={rows}>{list}</RegisterAnswer>
			) : (
				<Tabs.Root value={name || "any"} onValueChange={(to) => go(listHref(to, { q }))} className="stack">
					<TabList label={t.rowList.tables} selected={name}>
						{tables.tables.map((one) => (
							<Tabs.Trigger key={one.name} value={one.name}>
								{words.table(one.name)} <span className="dim small num">{words.number(one.rows)}</span>
							</Tabs.Trigger>
						))}
						{name === "" && <Tabs.Trigger value="any">{t.common.all}</Tabs.Trigger>}
					</TabList>
					<Tabs.Content value={name || "any"} className="stack">
						<FilterBar {...{ table, filters, where }} names={rows.data?.rows[0]?.names ?? {}} set={(changed) => setFilters({ ...filters, ...changed, page: "" })} />
						<RegisterAnswer of={rows}>{list}</RegisterAnswer>
					</Tabs.Content>
				</Tabs.Root>
			)}
			<DropZone label={writes ? t.rowList.drop(words.table(name)) : t.rowList.readOnly} take={writes ? take : () => undefined} />
			<input
				ref={chooser}
				type="file"
				accept=".csv,.tsv,.txt,.xlsx"
				hidden
				onChange={(e) => {
					setDialog(e.target.files?.[0]);
					e.target.value = ""; // so that the same file can be chosen again
				}}
			/>
			{dialog instanceof File && <ImportDialog table={name} file={dialog} onClose={close} />}
			{dialog === "add" && <RowForm table={name} close={close} saved={(row) => go(rowHref(row))} />}
			{dialog === "history" && (
				<Dialog open close={close} title={t.rowHistory.of(words.table(name))} className="row-form">
					<History table={name} writable={writes} />
				</Dialog>
			)}
		</div>
	);
}

/** The search, a choice for each listed field that has choices, and a chip for any other filter in the address. */
function FilterBar(props: { table: Table | undefined; filters: Filters; where: Filters; names: Record<string, string>; set: (changed: Filters) => void }): ReactElement {
	const { table, filters, set } = props;
	const t = useText();
	const words = useWords();
	const q = filters.q ?? "";
	const [text, setText] = useState(q);
	const settled = useSettled(text);
	useEffect(() => void (settled !== q && set({ q: settled })), [settled]);
	useEffect(() => void (settled !== q && setText(q)), [q]);
	const choices = table?.fields.filter((f) => f.listed && f.type === "choice") ?? [];
	return (
		<div className="bar">
			<Search value={text} set={setText} label={t.rowList.search} />
			{choices.map((f) => (
				<select key={f.key} className="input act-choice" aria-label={words.field(f.key)} value={filters[f.key] ?? ""} onChange={(e) => set({ [f.key]: e.target.value })}>
					<option value="">{t.rowList.any(words.field(f.key))}</option>
					{f.choices.map((choice) => (
						<option key={choice} value={choice}>
							{words.choice(choice)}
						</option>
					))}
				</select>
			))}
			{Object.entries(props.where)
				.filter(([key]) => !choices.some((f) => f.key === key))
				.map(([key, value]) => (
					<span key={key} className="chip">
						<Name>{`${words.field(key)}: ${word(props.names, value) || t.register.notSet}`}</Name>
						<Button slim look="plain" icon="close" aria-label={t.register.unlink(words.field(key))} onClick={() => set({ [key]: "" })} />
					</span>
				))}
		</div>
	);
}

function Rows({ table, rows, sort, setSort }: { table: Table | undefined; rows: Row[]; sort: string; setSort: (sort: string) => void }): ReactElement {
	const t = useText();
	const words = useWords();
	const customerName = useCustomerNames();
	const allCustomers = useCustomer() === "";
	const now = sort || "name";
	const sortBy = (key: string): Cell<Row>["sort"] => ({
		by: () => setSort(now === key ? `-${key}` : key),
		order: now === key ? "ascending" : now === `-${key}` ? "descending" : undefined,
	});
	const name = (row: Row): ReactElement => (
		<>
			<span className="with-dot">
				<RowLink row={row} />
				{row.automatic && <Badge>{t.rowList.automatic}</Badge>}
			</span>
			{allCustomers && row.customer !== "" && (
				<div className="dim small">
					<Name>{customerName(row.customer)}</Name>
				</div>
			)}
		</>
	);
	const cells: Cell<Row>[] = [{ header: words.field("name"), sort: sortBy("name"), look: "row-name", cell: name }];
	if (table === undefined) {
		cells.push({ header: t.rowList.table, cell: (row) => words.one(row.table) });
	}
	const fields = table?.fields.filter((f) => f.listed && f.key !== "name") ?? [];
	// A phone has room for three, so it gets the first that are filled in.
	const onPhone = fields.filter((f) => rows.some((row) => row.fields[f.key] || factOf(row, f.key))).slice(0, 3);
	for (const [i, field] of fields.entries()) {
		cells.push({
			header: words.field(field.key),
			sort: sortBy(field.key),
			hide: onPhone.includes(field) ? undefined : i > 3 ? "m" : "s",
			cell: (row) => (row.fields[field.key] ? <RowValue {...{ row, field }} /> : <Name className="dim">{words.value(field.type, factOf(row, field.key))}</Name>),
		});
	}
	return <List rows={rows} id={(row) => row.id} cells={cells} />;
}
