import type { ReactElement } from "react";
import { dueService } from "../api/due";
import { useRegister } from "../api/register";
import type { ContractTerm as Term } from "../gen/due_pb";
import type { Row } from "../gen/register_pb";
import { useTermText } from "../text/due";
import { useWords } from "../text/register";
import { Answer } from "./Answer";
import { Facts } from "./Facts";
import { Badge, Card } from "./parts";

/** The card on a contract's page that says where it stands today. */
export function ContractTerm({ row }: { row: Pick<Row, "id"> }): ReactElement {
	const w = useTermText().term;
	const answer = useRegister(["term", row.id], (call) => dueService.contracts({ row: row.id }, call));
	return (
		<Card title={w.title}>
			<Answer of={answer} rows={2}>
				{({ items: [item] }) =>
					item?.term && (
						<Facts
							list={[
								[w.ends, <TermEnd term={item.term} />],
								[w.noticeBy, <NoticeBy term={item.term} />],
								[w.yearly, <YearlyCost term={item.term} />],
							]}
						/>
					)
				}
			</Answer>
		</Card>
	);
}

function Unknown({ missing }: { missing: string[] }): ReactElement {
	const w = useTermText().term;
	const words = useWords();
	return (
		<>
			<Badge tone="warn">{w.unknown}</Badge>
			<div className="dim small">{w.needs(missing.map(words.field).join(", "))}</div>
		</>
	);
}

export function TermEnd({ term }: { term: Term }): ReactElement {
	const w = useTermText().term;
	const words = useWords();
	if (term.ends === "") {
		return term.missing.length > 0 ? <Unknown missing={term.missing} /> : <span className="dim">{w.noEnd}</span>;
	}
	return term.ended ? <span className="dim">{w.ended(words.date(term.ends))}</span> : <span className="nowrap">{words.date(term.ends)}</span>;
}

export function NoticeBy({ term }: { term: Term }): ReactElement {
	const w = useTermText().term;
	const words = useWords();
	if (term.renewalUnknown) {
		return <span className="dim">{w.renewalUnknown}</span>;
	}
	if (!term.renews) {
		return <span className="dim">{term.cancelled ? w.cancelled : w.noRenewal}</span>;
	}
	return (
		<>
			{term.notice === "" ? <Unknown missing={term.missing} /> : <span className="nowrap">{words.date(term.notice)}</span>}
			{term.notice !== "" && term.noticeEnds !== term.ends && <span className="dim"> {w.toEnd(words.date(term.noticeEnds))}</span>}
			{term.missed !== "" && <div className="dim small">{w.missed(words.date(term.missed))}</div>}
		</>
	);
}

export function YearlyCost({ term }: { term: Term }): ReactElement {
	const w = useTermText().term;
	const words = useWords();
	return term.yearly === "" || term.ended ? <span className="dim">{term.yearly ? words.money(term.yearly) : term.costUnknown ? w.unknown : w.once}</span> : <>{words.money(term.yearly)}</>;
}
