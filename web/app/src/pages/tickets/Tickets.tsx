import { type ReactElement, useState } from "react";
import { useCustomerNames, useCustomers } from "../../api/customers";
import { useWhoami } from "../../api/queries";
import { useRights } from "../../api/rights";
import { openTicket } from "../../api/tickets";
import type { Ticket, TicketList } from "../../gen/tickets_pb";
import { useCustomer } from "../../lib/customer";
import { Haystack } from "../../lib/filter";
import { useNarrow } from "../../lib/narrow";
import { useTitle } from "../../lib/page";
import { changeQuery, href, useRoute } from "../../lib/router";
import { useSettled } from "../../lib/settled";
import { Answer } from "../../ui/Answer";
import { useFirstAudience } from "../../ui/Audience";
import { CustomerField } from "../../ui/CustomerField";
import { CustomerLink } from "../../ui/CustomerLink";
import { FormDialog } from "../../ui/FormDialog";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { NodeText } from "../../ui/NodeText";
import { Button, Card, Empty, Field, Name, Note, PageHead, Search, TextField, Time } from "../../ui/parts";
import { useTickets } from "../../work/queries";
import { DeviceChip, useScope } from "../../work/scope";
import { useWorkText } from "../../work/text";
import { TicketState, undeliveredBeyond } from "../../work/TicketState";
import { page } from "./page";
import { TicketPage } from "./TicketPage";
import { useText } from "./text";
import "../../styles/tickets.css";

export default function Tickets({ args: [id] }: { args: string[] }): ReactElement {
	const search = useRoute().query.get("q");
	return id === undefined ? <Queue key={search} /> : <TicketPage key={id} id={id} />;
}

function Queue(): ReactElement {
	const w = useText().tickets;
	const me = useWhoami().data?.technician;
	const { query } = useRoute();
	const view = Object.keys(w.views).find((name) => name === query.get("view")) ?? "open";
	const [filter, setFilter] = useState(query.get("q") ?? "");
	const [adding, setAdding] = useState(false);
	const scope = useScope();
	const mayAdd = useRights().writes(scope.customer || undefined);
	const question = { customer: scope.customer, machine: scope.device?.id ?? "", all: view === "all", overdue: view === "overdue", assignee: view === "mine" ? (me ?? "") : "" };
	const queue = useTickets(question, { every: 10_000 });
	// The filter reads more fields than the controller's search, but only of the tickets that are listed.
	const search = useSettled(filter).trim();
	const needsSearch = search !== "" && queue.data !== undefined && queue.data.total > queue.data.tickets.length;
	const found = useTickets({ ...question, search }, { enabled: needsSearch });
	const list = needsSearch ? found : queue;
	return (
		<div className="page">
			<PageHead
				title={useTitle(page)}
				sub={w.sub}
				actions={
					mayAdd && (
						<Button look="main" icon="plus" onClick={() => setAdding(true)}>
							{w.add}
						</Button>
					)
				}
			/>
			<div className="bar">
				<Search value={filter} set={setFilter} label={w.filter} />
				<select className="input ticket-view" aria-label={w.shown} value={view} onChange={(e) => changeQuery({ view: e.target.value })}>
					{Object.entries(w.views).map(([value, label]) => (
						<option key={value} value={value}>
							{label}
						</option>
					))}
				</select>
				<DeviceChip scope={scope} />
			</div>
			<Answer of={list}>{(answer) => <Table list={answer} filter={needsSearch ? "" : filter} isNarrowed={needsSearch || view !== "open" || scope.device !== undefined} />}</Answer>
			{adding && <NewTicket device={scope.device?.name ?? ""} close={() => setAdding(false)} />}
		</div>
	);
}

function Table({ list, filter, isNarrowed }: { list: TicketList; filter: string; isNarrowed: boolean }): ReactElement {
	const t = useText();
	const w = t.tickets;
	const { due, undelivered } = useWorkText().work;
	const nameOf = useCustomerNames();
	const hasCustomers = Boolean(useCustomers().data?.customers.length);
	const narrow = useNarrow();
	const words = ({ id, assignee, opening: o }: Ticket): string => [id, assignee, o?.title, o?.device, o?.author, o?.customer, nameOf(o?.customer ?? "")].join("\n");
	const shown = list.tickets.filter(new Haystack(words).matcher(filter));
	const customer: Cell<Ticket> = { header: t.customers.one, hide: "m", cell: (x) => <CustomerLink label={x.opening?.customer ?? ""} /> };
	const cells: Cell<Ticket>[] = [
		{
			header: w.ticket,
			cell: (x) => (
				<>
					<a href={href("tickets", x.id)}>
						<Name className="whole">{x.opening?.title ?? ""}</Name>
					</a>
					<div className="dim small">
						<Name className="whole">{[narrow !== "" && nameOf(x.opening?.customer ?? ""), x.id].filter(Boolean).join(" · ")}</Name>
					</div>
					{narrow === "s" && x.deadline > 0n && (
						<div className="small">
							{due} <Time ms={Number(x.deadline)} />
						</div>
					)}
				</>
			),
		},
		{ header: w.state, cell: (x) => <TicketState ticket={x} /> },
		{ header: due, hide: "s", cell: (x) => x.deadline > 0n && <Time ms={Number(x.deadline)} /> },
		...(hasCustomers ? [customer] : []),
		{ header: w.device, hide: "m", cell: (x) => <Name>{x.opening?.device ?? ""}</Name> },
		{ header: w.assignee, hide: "s", cell: (x) => <Name>{x.assignee}</Name> },
	];
	return (
		<>
			{[...list.warnings, ...list.notes].map((warning) => (
				<Note key={warning} tone="warn">
					{w.incomplete} <NodeText text={warning} />
				</Note>
			))}
			{undeliveredBeyond(list, shown).map((id) => (
				<Note key={id} tone="bad">
					<a href={href("tickets", id)}>{undelivered(id)}</a>
				</Note>
			))}
			{list.total > list.tickets.length && <Note>{w.omitted(list.tickets.length, list.total)}</Note>}
			<Card flush className="ticket-queue">
				{shown.length > 0 ? (
					<More rows={shown} first={50}>
						{(rows) => <List rows={rows} id={(x) => x.id} cells={cells} />}
					</More>
				) : list.total > 0 ? (
					<Empty icon="search" title={t.common.noMatch} />
				) : isNarrowed ? (
					<Empty icon={page.icon} title={w.none} />
				) : (
					<Empty icon={page.icon} title={w.none} action={<code>warren tickets ask</code>}>
						{w.noneHint}
					</Empty>
				)}
			</Card>
		</>
	);
}

function NewTicket({ device, close }: { device: string; close: () => void }): ReactElement {
	const w = useText().tickets;
	const audience = useFirstAudience();
	const [form, setForm] = useState({ title: "", text: "", device, mail: "", customer: useCustomer() || audience });
	const of = (key: keyof typeof form) => ({ value: form[key], set: (value: string) => setForm({ ...form, [key]: value }) });
	return (
		<FormDialog title={w.add} verb={w.open} close={close} submit={() => openTicket({ ...form, customer: form.device === "" ? form.customer : "" })}>
			<TextField label={w.title} {...of("title")} required autoFocus />
			<Field label={w.text}>{(id) => <textarea id={id} className="input" rows={4} value={form.text} onChange={(e) => of("text").set(e.target.value)} />}</Field>
			<TextField label={w.device} note={w.deviceNote} {...of("device")} />
			{form.device === "" && <CustomerField {...of("customer")} />}
			<TextField type="email" label={w.mail} note={w.mailNote} {...of("mail")} />
		</FormDialog>
	);
}
