import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { loans } from "../../api/loans";
import { useMayWrite, useRegister } from "../../api/register";
import type { Row } from "../../gen/register_pb";
import { useCustomer } from "../../lib/customer";
import { useWords } from "../../text/register";
import { RegisterAnswer } from "../../ui/Freshness";
import { type Cell, List } from "../../ui/List";
import { Button, Card, Empty, Name } from "../../ui/parts";
import { RowForm } from "../../ui/RowForm";
import { RowLink } from "../../ui/RowLink";
import { useText } from "./text";

/** Makes the columns of some text fields, and one of the customer where the rows have several. */
export function useCells(): <T>(rows: T[], rowOf: (one: T) => Row | undefined, keys: string[]) => Cell<T>[] {
	const t = useText();
	const words = useWords();
	const customerName = useCustomerNames();
	return <T,>(rows: T[], rowOf: (one: T) => Row | undefined, keys: string[]): Cell<T>[] => [
		...keys.map((key): Cell<T> => ({ header: words.field(key), hide: "s", cell: (one) => <Name>{rowOf(one)?.fields[key] ?? ""}</Name> })),
		...(new Set(rows.map((one) => rowOf(one)?.customer)).size > 1 ? [{ header: t.common.customer, cell: (one: T) => <Name>{customerName(rowOf(one)?.customer ?? "") || t.loans.yourFirm}</Name> }] : []),
	];
}

export function Cut({ listed, total }: { listed: number; total: number }): ReactElement | null {
	const w = useText().loans;
	return total > listed ? <p className="dim small">{w.cut(listed, total)}</p> : null;
}

export function Stock(): ReactElement {
	const w = useText().loans;
	const words = useWords();
	const customer = useCustomer();
	const cells = useCells();
	const mayWrite = useMayWrite();
	const [adding, setAdding] = useState(false);
	const answer = useRegister(["stock", customer], (call) => loans.stock({ customer }, call));
	return (
		<>
			<RegisterAnswer of={answer}>
				{({ rows, total, laptops, unknown, reserved, toWipe, held }) => (
					<>
						<Card
							flush
							title={[w.stock(laptops), unknown && w.unknownStock(unknown), reserved && w.reserved(reserved), toWipe && w.toWipe(toWipe), held && w.held(held)].filter(Boolean).join(" · ")}
							actions={mayWrite && <Button slim icon="plus" onClick={() => setAdding(true)}>{w.addStock}</Button>}
						>
							{total === 0 ? (
								<Empty icon="register" title={w.noneInStock}>
									{w.noneInStockHint}
								</Empty>
							) : (
								<List
									rows={rows}
									id={(r) => r.id}
									cells={[
										{ header: words.field("name"), cell: (r) => <RowLink row={r} /> },
										{ header: words.field("kind"), cell: (r) => words.choice(r.fields.kind ?? r.facts?.kind ?? "") || w.unknownKind },
										...cells(rows, (r) => r, ["tag", "model", "location"]),
									]}
								/>
							)}
						</Card>
						<Cut listed={rows.length} total={total} />
					</>
				)}
			</RegisterAnswer>
			{adding && <RowForm table="components" title={w.addStock} preset={{ kind: "laptop", state: "in stock" }} first={["name", "tag", "serial", "model", "location"]} close={() => setAdding(false)} />}
		</>
	);
}
