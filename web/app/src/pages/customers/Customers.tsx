import { type ReactElement, useMemo, useState } from "react";
import { firingBy } from "../../alerts/state";
import { customerName, useCustomers } from "../../api/customers";
import { useAlerts, useIsTechnician } from "../../api/fleet";
import { useWhoami } from "../../api/queries";
import type { Customer, ListCustomersResponse } from "../../gen/customers_pb";
import { belongsTo, customerCode, useCustomer } from "../../lib/customer";
import { Haystack } from "../../lib/filter";
import { useNarrow } from "../../lib/narrow";
import { useTitle } from "../../lib/page";
import { go, href, useRoute } from "../../lib/router";
import { useSentences } from "../../text/sentences";
import { Answer } from "../../ui/Answer";
import { NodeText } from "../../ui/NodeText";
import { Badge, Button, Empty, Name, Note, PageHead, Search } from "../../ui/parts";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { CustomerPage } from "./CustomerPage";
import { AddDialog } from "./dialogs";
import { MonthlyReport } from "./MonthlyReport";
import { Onboarding } from "./Onboarding";
import { page } from "./page";
import { standingOf, standings } from "./standing";
import { useText } from "./text";

export default function Customers({ args: [word, part] }: { args: string[] }): ReactElement {
	const t = useText();
	const customers = useCustomers();
	if (!useIsTechnician()) {
		return <Empty icon="customers" title={t.customers.techniciansOnly} />;
	}
	return (
		<div className={`page ${word === undefined || part === "report" ? "tall" : ""}`}>
			<Answer of={customers}>
				{(list) => {
					if (word === undefined) {
						return <Overview list={list} confirmed={customers.error === undefined} />;
					}
					const customer = list.customers.find((c) => c.code === customerCode(word));
					if (customer === undefined) {
						return (
							<Empty icon="customers" title={t.customers.notFound} action={<a href={href("customers")}>{t.customers.all}</a>}>
								{t.customers.notFoundHint}
							</Empty>
						);
					}
					const isOnboarding = part === "onboarding" && list.boundaries;
					const View = part === "report" ? MonthlyReport : isOnboarding ? Onboarding : CustomerPage;
					return <View key={customer.code} customer={customer} />;
				}}
			</Answer>
		</div>
	);
}

type Row = Customer & { id: string; isCritical: boolean };

const words = new Haystack<Row>((c) => [c.code, c.profile?.name, c.profile?.contact].join("\n"));

function Overview({ list, confirmed }: { list: ListCustomersResponse; confirmed: boolean }): ReactElement {
	const t = useText();
	const w = t.customers;
	const title = useTitle(page);
	const inLanguage = useSentences();
	const admin = useWhoami().data?.admin;
	const adding = useRoute().query.has("add");
	const code = useCustomer();
	const narrow = useNarrow();
	const [filter, setFilter] = useState("");
	const alerts = useAlerts().data?.alerts;
	// An old answer says nothing about alerts now.
	const rows = useMemo(() => {
		const firing = firingBy(alerts ?? [], "customer", customerCode);
		const rowOf = (c: Customer): Row => ({ ...c, id: c.code, alerts: confirmed ? c.alerts : undefined, isCritical: firing.get(c.code)?.tone === "bad" });
		return list.customers.filter((c) => belongsTo(code, c.code)).map(rowOf);
	}, [list, code, confirmed, alerts]);
	const keep = useMemo(() => words.matcher(filter), [filter]);
	const columns = useColumns();
	return (
		<>
			<PageHead
				title={title}
				sub={list.customers.length === 0 ? undefined : w.shown(rows.filter(keep).length, list.customers.length)}
				actions={
					admin && (
						<Button look="main" icon="plus" onClick={() => go("#/customers?add")}>
							{w.add}
						</Button>
					)
				}
			/>
			{!list.boundaries && list.customers.length > 0 && <Note>{w.onlyLabels}</Note>}
			{list.notes.map((note) => (
				<Note key={note} tone="warn">
					<NodeText text={inLanguage(note)} />
				</Note>
			))}
			{list.customers.length > 0 && (
				<div className="bar">
					<Search value={filter} set={setFilter} label={w.find} />
				</div>
			)}
			<section className="card fill">
				{list.customers.length === 0 ? (
					<Empty icon="customers" title={w.none}>
						{admin ? w.noneHint : w.noneForYou}
					</Empty>
				) : (
					<VirtualTable {...{ rows, keep, columns, narrow }} label={title} sorted={{ id: "standing", desc: false }} empty={<Empty icon="search" title={t.common.noMatch} />} />
				)}
			</section>
			{admin && adding && <AddDialog close={() => location.replace(href("customers"))} />}
		</>
	);
}

function useColumns(): Column<Row>[] {
	const t = useText();
	return useMemo((): Column<Row>[] => {
		const w = t.customers;
		const amount = (id: string, header: string, of: (c: Row) => number | undefined, hide?: "s" | "m"): Column<Row> => ({ id, header, hide, right: true, value: (c) => of(c) ?? -1, cell: (c) => of(c) ?? "–" });
		return [
			{
				id: "name",
				header: t.common.name,
				value: (c) => customerName(c).toLowerCase(),
				cell: (c) => (
					<a href={href("customers", c.code)} className="name" title={customerName(c)}>
						<bdi>{customerName(c)}</bdi>
					</a>
				),
			},
			{ id: "code", header: w.code, hide: "m", value: (c) => c.code, cell: (c) => <Name className="mono small">{c.code}</Name> },
			{
				id: "standing",
				header: t.common.state,
				value: (c) => `${Object.keys(standings).indexOf(standingOf(c))} ${customerName(c).toLowerCase()}`,
				cell: (c) => <Badge tone={standings[standingOf(c)]}>{w.standings[standingOf(c)]}</Badge>,
			},
			amount("machines", t.devices.label, (c) => c.machines, "s"),
			amount("online", w.online, (c) => c.online, "s"),
			amount("alerts", w.alerts, (c) => c.alerts, "s"),
		];
	}, [t]);
}
