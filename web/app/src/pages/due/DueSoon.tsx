import type { ReactElement } from "react";
import { dueService } from "../../api/due";
import { problemOf } from "../../api/fault";
import { useReadsRegister, useRegister } from "../../api/register";
import type { DueResponse } from "../../gen/due_pb";
import { href } from "../../lib/router";
import { Answer } from "../../ui/Answer";
import { Freshness } from "../../ui/Freshness";
import { Card } from "../../ui/parts";
import { DateList } from "./Due";
import { useText } from "./text";

const withinDays = 90;

/** The card shows so many dates, and so many that cannot be worked out. */
const limit = 5;

/** A card with what is overdue or soon due at the customer with a code. */
export default function DueSoon({ customer }: { customer: string }): ReactElement {
	const t = useText();
	const due = useRegister(["due soon", customer], (call) => dueService.list({ customer, withinDays, limit }, call));
	const denied = due.error !== undefined && problemOf(due.error).kind === "denied";
	if (useReadsRegister() === false || denied) {
		return (
			<Card title={t.due.soon}>
				<p className="dim">{t.register.noAccessHere}.</p>
			</Card>
		);
	}
	return (
		<Card title={t.due.soon} actions={<a href={href("due")}>{t.due.allDates}</a>} flush>
			<Answer of={due} rows={2}>
				{(answer) => <Dates answer={answer} />}
			</Answer>
		</Card>
	);
}

function Dates({ answer }: { answer: DueResponse }): ReactElement {
	const w = useText().due;
	const { items, freshness, omitted } = answer;
	return (
		<>
			{freshness?.stale && (
				<div className="pad">
					<Freshness of={freshness} />
				</div>
			)}
			{items.length > 0 ? <DateList items={items} first={items.length} ofOne /> : <p className="pad dim">{w.none(withinDays)}.</p>}
			{omitted > 0 && <footer>{w.moreSoon(omitted, withinDays)}</footer>}
		</>
	);
}
