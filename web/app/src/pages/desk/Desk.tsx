import { type ReactElement, useState } from "react";
import { useCustomers } from "../../api/customers";
import { usePolled } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import { deskService, openTicket } from "../../api/tickets";
import type { Ticket, TicketList } from "../../gen/tickets_pb";
import { useCustomer } from "../../lib/customer";
import { Haystack } from "../../lib/filter";
import { useNarrow } from "../../lib/narrow";
import { useTitle } from "../../lib/page";
import { href } from "../../lib/router";
import { Answer } from "../../ui/Answer";
import { CustomerField } from "../../ui/CustomerField";
import { CustomerLink } from "../../ui/CustomerLink";
import { FormDialog } from "../../ui/FormDialog";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { Button, Card, Empty, Field, Name, Note, PageHead, Search, TextField, Time } from "../../ui/parts";
import { page } from "./page";
import { State } from "./State";
import { TicketPage } from "./TicketPage";
import { useText } from "./text";
import "../../styles/tickets.css";

export default function Desk({ args: [id] }: { args: string[] }): ReactElement {
	return id === undefined ? <Queue /> : <TicketPage key={id} id={id} />;
}

function Queue(): ReactElement {
	const w = useText().tickets;
	const me = useWhoami().data?.technician;
	const [view, setView] = useState("open");
	const [filter, setFilter] = useState("");
	const [adding, setAdding] = useState(false);
	const request = { customer: useCustomer(), all: view === "all", assignee: view === "mine" ? me : "" };
	const list = usePolled(["tickets", request], (call) => deskService.list(request, call), { every: 10_000 });
	return (
		<div className="page">
			<PageHead
				title={useTitle(page)}
				sub={w.sub}
				actions={
					<Button look="main" icon="plus" onClick={() => setAdding(true)}>
						{w.add}
					</Button>
				}
			/>
			<div className="bar">
				<Search value={filter} set={setFilter} label={w.filter} />
				<select className="input ticket-view" aria-label={w.shown} value={view} onChange={(e) => setView(e.target.value)}>
					{Object.entries(w.views).map(([value, label]) => (
						<option key={value} value={value}>
							{label}
						</option>
					))}
				</select>
			</div>
			<Answer of={list}>{(answer) => <Tickets list={answer} filter={filter} />}</Answer>
			{adding && <NewTicket close={() => setAdding(false)} />}
		</div>
	);
}

function Tickets({ list, filter }: { list: TicketList; filter: string }): ReactElement {
	const t = useText();
	const w = t.tickets;
	const hasCustomers = Boolean(useCustomers().data?.customers.length);
	const phone = useNarrow() === "s";
	const words = ({ id, assignee, opening: o }: Ticket): string => [id, assignee, o?.title, o?.device, o?.author, o?.customer].join("\n");
	const shown = list.tickets.filter(new Haystack(words).matcher(filter));
	const customer: Cell<Ticket> = { header: t.customers.one, hide: "m", cell: (x) => <CustomerLink label={x.opening?.customer ?? ""} /> };
	const cells: Cell<Ticket>[] = [
		{
			header: w.ticket,
			cell: (x) => (
				<>
					<a href={href("desk", x.id)}>
						<Name className="whole">{x.opening?.title ?? ""}</Name>
					</a>
					<div className="dim small">{x.id}</div>
					{phone && x.deadline > 0n && (
						<div className="small">
							{w.due} <Time ms={Number(x.deadline)} />
						</div>
					)}
				</>
			),
		},
		{ header: w.state, cell: (x) => <State ticket={x} /> },
		{ header: w.due, hide: "s", cell: (x) => x.deadline > 0n && <Time ms={Number(x.deadline)} /> },
		...(hasCustomers ? [customer] : []),
		{ header: w.device, hide: "m", cell: (x) => <Name>{x.opening?.device ?? ""}</Name> },
		{ header: w.assignee, hide: "s", cell: (x) => <Name>{x.assignee}</Name> },
	];
	return (
		<>
			{list.warnings.map((warning) => (
				<Note key={warning} tone="warn">
					{w.incomplete} <bdi lang="en">{warning}</bdi>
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
				) : (
					<Empty icon={page.icon} title={w.none} action={<code>warren tickets ask</code>}>
						{w.noneHint}
					</Empty>
				)}
			</Card>
		</>
	);
}

function NewTicket({ close }: { close: () => void }): ReactElement {
	const w = useText().tickets;
	const [form, setForm] = useState({ title: "", text: "", device: "", mail: "", customer: useCustomer() });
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
