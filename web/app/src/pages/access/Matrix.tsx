import { type ReactElement, useMemo, useState } from "react";
import { customerName, useCustomers } from "../../api/customers";
import { useTechnicians, useWhoami } from "../../api/queries";
import type { Technician } from "../../gen/local_pb";
import type { MatrixResponse } from "../../gen/meaning_pb";
import { useCustomer } from "../../lib/customer";
import { finder } from "../../lib/filter";
import { href } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { whenMs } from "../../lib/time";
import { CustomerAccess } from "../../ui/CustomerAccess";
import { More } from "../../ui/More";
import { Await, Card, Fault, Name, PageHead, Search } from "../../ui/parts";
import { type Cell, cellsOf, givenBy, hasEveryVerb, othersOf } from "../../access/cells";
import { useMatrix } from "../../access/queries";
import { useText } from "../../access/text";

/** Search fields appear beyond this many customers or people. */
const few = 8;

/** The policy as people by customers. */
export function Matrix(): ReactElement {
	const t = useText();
	return (
		<div className="page wide">
			<PageHead
				title={t.access.title}
				sub={t.access.sub}
				actions={
					<a className="btn" href={href("access", "text")}>
						{t.matrix.asText}
					</a>
				}
			/>
			<Await query={useMatrix()}>{(matrix) => <Table matrix={matrix} />}</Await>
		</div>
	);
}

function Table({ matrix }: { matrix: MatrixResponse }): ReactElement {
	const t = useText();
	const admin = useWhoami().data?.admin ?? false;
	const chosen = useCustomer();
	const listed = useCustomers();
	const [customerWords, setCustomerWords] = useState("");
	const [personWords, setPersonWords] = useState("");
	const [open, setOpen] = useState<{ customer: string; only?: string }>();
	const technicians = useTechnicians().data;
	const cellOf = useMemo(() => cellsOf(matrix), [matrix]);

	// A customer that a cell names has a row even while the list is missing.
	const names = new Map(matrix.cells.filter((c) => c.customer !== "").map((c) => [c.customer, c.customer]));
	for (const c of listed.data?.customers ?? []) {
		names.set(c.code, customerName(c));
	}
	const has = (text: string, words: string): boolean => finder(words)(text);
	const customers = [...names]
		.filter(([code, name]) => (chosen === "" || code === chosen) && has(`${code} ${name}`, customerWords))
		.sort(([, a], [, b]) => a.localeCompare(b));
	const people = matrix.technicians.filter((name) => has(name, personWords));
	const rows: [code: string, name: string][] = [["", t.matrix.everywhere], ...customers];

	return (
		<>
			{listed.error !== undefined && <Fault error={listed.error} />}
			{(names.size > few || matrix.technicians.length > few) && (
				<div className="bar">
					{names.size > few && <Search value={customerWords} set={setCustomerWords} label={t.matrix.findCustomer} />}
					{matrix.technicians.length > few && <Search value={personWords} set={setPersonWords} label={t.matrix.findPerson} />}
				</div>
			)}
			<Card flush title={t.matrix.title}>
				<More rows={rows} first={26}>
					{(shown) => (
						<div className="matrix">
							<table className="list">
								<thead>
									<tr>
										<th scope="col">{t.matrix.where}</th>
										{people.map((name) => (
											<th key={name} scope="col">
												<Name>{name}</Name>
											</th>
										))}
									</tr>
								</thead>
								<tbody>
									{shown.map(([code, name]) => (
										<tr key={code}>
											<th scope="row">
												<button type="button" onClick={() => setOpen({ customer: code })}>
													<Name>{name}</Name>
												</button>
											</th>
											{people.map((person) => (
												<td key={person}>
													<button type="button" onClick={() => setOpen({ customer: code, only: person })}>
														<Rights matrix={matrix} cell={cellOf(person, code)} everywhere={cellOf(person, "")} code={code} person={technicians?.find((x) => x.name === person && !x.revoked)} />
													</button>
												</td>
											))}
										</tr>
									))}
								</tbody>
							</table>
						</div>
					)}
				</More>
				{(people.length === 0 || (customerWords !== "" && customers.length === 0)) && <p className="pad dim">{t.matrix.noMatch}</p>}
			</Card>
			<div className="small dim stack">
				<ul>
					{[1, 2, 3].map((level) => (
						<li key={level}>
							<strong>{t.matrix.levels[level]}:</strong> {t.matrix.meanings[level]}
						</li>
					))}
				</ul>
				{matrix.grants.length > 0 && <p>{t.matrix.othersNote}</p>}
				{!admin && <p>{t.matrix.readOnly}</p>}
				{admin && listed.data !== undefined && names.size === 0 && <a href={href("customers")}>{t.matrix.noCustomers}</a>}
			</div>
			{open && <CustomerAccess {...open} close={() => setOpen(undefined)} />}
		</>
	);
}

/** A cell says "No access" only where no grant at all reaches it, and the person is neither an admin nor its manager. */
function Rights({ matrix, cell, everywhere, code, person }: { matrix: MatrixResponse; cell: Cell; everywhere: Cell; code: string; person: Technician | undefined }): ReactElement {
	const t = useText();
	const language = useLanguage();
	const others = othersOf(matrix, cell, everywhere);
	const strongest = everywhere.level > cell.level ? everywhere : cell;
	const level = t.matrix.levels[strongest.level] ?? "";
	const rows = everywhere.register > cell.register ? everywhere : cell;
	const grants = others.flatMap((i) => matrix.grants[i] ?? []);
	const isAdmin = person?.admin ?? false;
	const isManager = !isAdmin && (person?.mandates.some((m) => m.customer === code) ?? false);
	if (isAdmin && hasEveryVerb(grants) && strongest.level === 0 && rows.register === 0) {
		return <strong>{t.matrix.adminOfAll}</strong>;
	}
	return (
		<>
			{(isAdmin || isManager) && <strong>{isAdmin ? t.matrix.admin : t.matrix.manager}</strong>}
			{strongest.level > 0 && <strong>{strongest === cell ? level : t.matrix.inherited(level)}</strong>}
			{strongest.level === 0 && rows.register === 0 && others.length === 0 && !isAdmin && !isManager && <span className="dim">{level}</span>}
			{[cell, everywhere].some((one) => one.recorded && one.level >= strongest.level) && <span className="small">{t.common.recorded}</span>}
			{strongest.until > 0n && <span className="small">{t.matrix.until(whenMs(Number(strongest.until), language))}</span>}
			{rows.register > 0 && (
				<span className="small">
					{t.matrix.inCell[rows.register]}
					{rows.registerUntil > 0n && ` ${t.matrix.until(whenMs(Number(rows.registerUntil), language))}`}
				</span>
			)}
			{others.length > 0 && (
				<span className="small">
					{t.matrix.others(others.length)}: {givenBy(grants, t.matrix.everyVerb)}
				</span>
			)}
		</>
	);
}
