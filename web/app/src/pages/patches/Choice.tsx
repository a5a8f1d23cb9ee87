import { type ReactElement, type ReactNode, useMemo, useState } from "react";
import { useCustomerLine, useCustomerNames } from "../../api/customers";
import { useRunnable } from "../../api/jobs";
import { useDevices } from "../../api/queries";
import { useTask } from "../../jobs/Act";
import type { Task } from "../../jobs/JobDialog";
import { useCustomer } from "../../lib/customer";
import { Haystack } from "../../lib/filter";
import { useNarrow } from "../../lib/narrow";
import { useText } from "../../text";
import { Button, Empty, Name, Search } from "../../ui/parts";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { groupOf } from "./group";
import { page } from "./page";
import { useJobText } from "./text";

/** What all tables have of a row. customers are labels. */
export interface Row {
	id: string;
	name: string;
	customers: string[];
}

/** A table in which to select, and then to install. Without a selection, that is all rows that match the filter and are due. */
export function Choice<T extends Row>(props: {
	rows: T[];
	columns: Column<T>[];
	sorted: string;
	label: string;
	/** link and words have to stay the same functions, or the rows are sorted and searched anew. */
	link?: (row: T) => string;
	words: (row: T) => string;
	due: (row: T) => boolean;
	task: (chosen: T[]) => Task;
	empty: ReactNode;
	chip?: ReactNode;
}): ReactElement {
	const { link, words: wordsOf, columns: ownColumns } = props;
	const t = useText();
	const w = useJobText().patches;
	const [filter, setFilter] = useState("");
	const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
	const [dialog, open] = useTask();
	const nameOf = useCustomerNames();
	const customerLine = useCustomerLine();
	const code = useCustomer();
	const members = useDevices().data;
	const hasCustomers = code === "" && props.rows.some((r) => r.customers.length > 0);
	const words = useMemo(() => new Haystack<T>((r) => [wordsOf(r), ...r.customers, ...r.customers.map(nameOf)].join("\n")), [wordsOf, nameOf]);
	const keep = useMemo(() => words.matcher(filter), [words, filter]);
	const chosen = props.rows.filter((r) => ids.has(r.id));
	const wanted = chosen.length > 0 ? chosen : props.rows.filter((r) => keep(r) && props.due(r));
	const install = (): void => {
		const task = props.task(wanted);
		if (chosen.length > 0) {
			open(task);
			return;
		}

		// Without a filter, today's packages are no limit for a later run. Programs stay
		// named, since a job without names would install the updates of Windows too.
		const names = filter.trim() === "" && !task.form.programs ? "" : (task.form.names ?? "");
		const group = names === "" ? groupOf(filter, code, members ?? [], nameOf) : undefined;
		if (wanted.length === 0) {
			open({ group, form: { ...task.form, when: "repeat" } });
			return;
		}
		open({ selector: task.selector, group, form: { ...task.form, names } });
	};
	const columns = useMemo((): Column<T>[] => {
		const toggle = (id: string): void => setIds(new Set(ids.has(id) ? [...ids].filter((other) => other !== id) : [...ids, id]));
		const cell = (r: T): ReactNode => (
			<span className="with-dot">
				<input type="checkbox" className="choose" aria-label={t.edit.select(r.name)} checked={ids.has(r.id)} onChange={() => toggle(r.id)} />
				{link ? (
					<a className="name" href={link(r)}>
						<Name>{r.name}</Name>
					</a>
				) : (
					<Name>{r.name}</Name>
				)}
			</span>
		);
		const customer: Column<T> = {
			id: "customer",
			header: t.customers.one,
			value: (r) => customerLine(r.customers).toLowerCase(),
			cell: (r) => <Name>{customerLine(r.customers) || "–"}</Name>,
		};
		return [{ id: "name", header: t.common.name, value: (r) => r.name, cell }, ...(hasCustomers ? [customer] : []), ...ownColumns];
	}, [t, ids, link, ownColumns, hasCustomers, customerLine]);
	return (
		<>
			<div className="bar">
				<Search value={filter} set={setFilter} label={w.filter} />
				{props.chip}
				{chosen.length > 0 && (
					<Button look="plain" onClick={() => setIds(new Set())}>
						{t.edit.none}
					</Button>
				)}
				<Button look="main" icon={page.icon} disabled={useRunnable()?.size === 0} onClick={install}>
					{chosen.length > 0 ? w.installChosen(chosen.length) : wanted.length === 0 ? w.schedule : w.installAll(wanted.length)}
				</Button>
			</div>
			<section className="card fill">
				<VirtualTable
					rows={props.rows}
					keep={keep}
					columns={columns}
					label={props.label}
					narrow={useNarrow()}
					sorted={{ id: props.sorted, desc: true }}
					empty={props.rows.length === 0 ? props.empty : <Empty icon="search" title={t.common.noMatch} />}
				/>
			</section>
			{dialog}
		</>
	);
}
