import { Tabs } from "radix-ui";
import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { dueService } from "../../api/due";
import { useReadsRegister, useRegister } from "../../api/register";
import type { DueItem, DueResponse } from "../../gen/due_pb";
import { useAct } from "../../lib/act";
import { useCustomer } from "../../lib/customer";
import { download } from "../../lib/download";
import { useTitle } from "../../lib/page";
import { go, href } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { locale } from "../../lib/time";
import { useWords } from "../../text/register";
import { word } from "../../text/word";
import { NoticeBy, TermEnd, YearlyCost } from "../../ui/ContractTerm";
import { RegisterAnswer } from "../../ui/Freshness";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { Button, Card, Empty, Fault, Name, Note, PageHead } from "../../ui/parts";
import { RowLink } from "../../ui/RowLink";
import { TabList } from "../../ui/TabList";
import { say } from "../../ui/toast";
import { Months } from "./Months";
import { page } from "./page";
import { useText } from "./text";
import "../../styles/due.css";

const limit = 1000;

export default function Due({ args }: { args: string[] }): ReactElement {
	const w = useText().due;
	const title = useTitle(page);
	const customer = useCustomer();
	const { busy, error, run } = useAct();
	const tab = args[0] === "contracts" ? "contracts" : "dates";
	const save = async (): Promise<void> => {
		const file = await dueService.calendar({ customer, withinDays: 730 });
		download(customer === "" ? "due.ics" : `due-${customer}.ics`, file.calendar);
		say(w.saved(file.dated - file.omitted, file.unknown + file.omitted));
	};
	return (
		<div className="page">
			<PageHead
				title={title}
				sub={w.sub}
				actions={
					useReadsRegister() && (
						<Button disabled={busy} onClick={() => void run(save)}>
							{w.calendar}
						</Button>
					)
				}
			/>
			{error !== null && <Fault error={error} />}
			<Tabs.Root value={tab} onValueChange={(v) => go(href("due", v))} className="stack">
				<TabList label={title} selected={tab}>
					<Tabs.Trigger value="dates">{w.tabs.dates}</Tabs.Trigger>
					<Tabs.Trigger value="contracts">{w.tabs.contracts}</Tabs.Trigger>
				</TabList>
				<Tabs.Content value={tab}>
					<div className="stack">{tab === "dates" ? <Dates key={customer} customer={customer} /> : <Contracts customer={customer} />}</div>
				</Tabs.Content>
			</Tabs.Root>
		</div>
	);
}

function Dates({ customer }: { customer: string }): ReactElement {
	const w = useText().due;
	const [days, setDays] = useState(30);
	const year = useRegister(["due year", customer], (call) => dueService.list({ customer, withinDays: 366, limit }, call));
	return (
		<RegisterAnswer of={year}>
			{(data) => {
				const overdue = data.items.filter((it) => it.days < 0);
				const coming = data.items.filter((it) => it.date !== "" && it.days >= 0 && it.days <= days);
				const unknown = data.items.filter((it) => it.date === "");
				// The answer has the earliest dates, so what it leaves out matters only beyond the last of them.
				const dated = data.items.length - unknown.length;
				const cut = data.dated > dated && (data.items[dated - 1]?.days ?? 0) <= days;
				return (
					<>
						<Card title={w.year}>
							<Months of={data} />
						</Card>
						{overdue.length > 0 && (
							<Card title={w.overdue} flush>
								<DateList items={overdue} first={10} />
							</Card>
						)}
						<Card
							title={w.coming}
							flush
							actions={
								<select className="input due-within" aria-label={w.within} value={days} onChange={(e) => setDays(Number(e.target.value))}>
									{[30, 90, 365].map((n) => (
										<option key={n} value={n}>
											{w.days(n)}
										</option>
									))}
								</select>
							}
						>
							{coming.length > 0 ? (
								<DateList items={coming} first={50} />
							) : (
								!cut && (
									<Empty icon={page.icon} title={w.none(days)} action={data.dated + data.unknown === 0 && <ToContracts />}>
										{w.noneHint}
									</Empty>
								)
							)}
						</Card>
						{cut && <Omitted n={data.dated - dated} />}
						{unknown.length > 0 && (
							<Card title={w.unknown} flush>
								<DateList items={unknown} first={10} />
							</Card>
						)}
						<Omitted n={data.unknown - unknown.length} />
					</>
				);
			}}
		</RegisterAnswer>
	);
}

const ToContracts = (): ReactElement => <a href={href("register", "contracts")}>{useText().due.toRegister}</a>;

function Omitted({ n }: { n: number }): ReactElement | null {
	const said = useText().due.omitted(useWords().number(n));
	return n > 0 ? <Note tone="warn">{said}</Note> : null;
}

/** A list with these cells. It adds the customer where the items have one, unless all are of one that is chosen. */
function Items({ items, first, cells, ofOne }: { items: DueItem[]; first: number; cells: Cell<DueItem>[]; ofOne?: boolean | undefined }): ReactElement {
	const w = useText().due;
	const nameOf = useCustomerNames();
	const customer: Cell<DueItem> = { header: w.customer, hide: "s", cell: (it) => <Name>{nameOf(it.customer)}</Name> };
	const several = useCustomer() === "" && !ofOne && items.some((it) => it.customer !== "");
	return (
		<More rows={items} first={first}>
			{(rows) => (
				<div className="due-list">
					<List rows={rows} id={(it) => it.row + it.kind} cells={several ? [...cells, customer] : cells} />
				</div>
			)}
		</More>
	);
}

const linkTo = (it: DueItem): ReactElement => <RowLink row={{ table: it.table, id: it.row, name: it.name }} />;

/** ofOne is for a card on one customer's page, which has only the date and what is due. */
export function DateList({ items, first, ofOne }: { items: DueItem[]; first: number; ofOne?: boolean }): ReactElement {
	const { due: w, term } = useText();
	const words = useWords();
	const relative = new Intl.RelativeTimeFormat(locale(useLanguage()), { numeric: "auto" });
	const detail = ({ kind, missing, term: t }: DueItem): string | false | undefined =>
		missing.length > 0
			? term.needs(missing.map(words.field).join(", "))
			: kind === "notice"
				? t && term.toEnd(words.date(t.noticeEnds))
				: t?.missed
					? term.missed(words.date(t.missed))
					: t?.cancelled && term.cancelled;
	const cells: Cell<DueItem>[] = [
		{
			header: w.date,
			cell: (it) =>
				it.date === "" ? (
					term.unknown
				) : (
					<>
						<time className="nowrap" dateTime={it.date}>
							{words.date(it.date)}
						</time>
						<div className="dim small nowrap">{relative.format(it.days, "day")}</div>
					</>
				),
		},
		{
			header: w.what,
			cell: (it) => (
				<>
					{linkTo(it)}
					<div className="dim small">{[word(w.kinds, it.kind), detail(it)].filter(Boolean).join(" · ")}</div>
				</>
			),
		},
	];
	const party: Cell<DueItem> = { header: w.party, hide: "s", cell: (it) => <Name>{it.party}</Name> };
	return <Items items={items} first={first} cells={ofOne ? cells : [...cells, party]} ofOne={ofOne} />;
}

function Contracts({ customer }: { customer: string }): ReactElement {
	const { due: w, term } = useText();
	const words = useWords();
	const answer = useRegister(["contracts", customer], (call) => dueService.contracts({ customer, limit }, call));
	const cells: Cell<DueItem>[] = [
		{ header: words.field("name"), cell: linkTo },
		{ header: words.field("vendor"), hide: "m", cell: (it) => <Name>{it.party}</Name> },
		{ header: term.ends, cell: (it) => it.term && <TermEnd term={it.term} /> },
		{ header: term.noticeBy, cell: (it) => it.term && <NoticeBy term={it.term} /> },
		{ header: term.yearly, hide: "s", cell: (it) => it.term && <YearlyCost term={it.term} /> },
	];
	return (
		<RegisterAnswer of={answer}>
			{(data) =>
				data.items.length === 0 ? (
					<Card>
						<Empty icon={page.icon} title={w.noContracts} action={<ToContracts />} />
					</Card>
				) : (
					<>
						<Costs of={data} />
						<Card flush>
							<Items items={data.items} first={50} cells={cells} />
						</Card>
						<Omitted n={data.omitted} />
					</>
				)
			}
		</RegisterAnswer>
	);
}

function Costs({ of: { yearly, unknownCosts } }: { of: DueResponse }): ReactElement {
	const w = useText().due;
	const words = useWords();
	return (
		<Card title={w.costs}>
			<ul className="due-costs">
				{yearly.map((sum) => (
					<li key={sum}>{words.money(sum)}</li>
				))}
			</ul>
			{yearly.length === 0 && <p className="dim">{w.noCosts}</p>}
			{unknownCosts > 0 && <p className="dim small">{w.unknownCosts(unknownCosts)}</p>}
		</Card>
	);
}
