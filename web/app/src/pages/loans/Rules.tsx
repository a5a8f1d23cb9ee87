import { Fragment, type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { loans } from "../../api/loans";
import { useMayWrite, useRegister, useTables } from "../../api/register";
import type { Unequipped } from "../../gen/loans_pb";
import type { Row } from "../../gen/register_pb";
import { useAct } from "../../lib/act";
import { useCustomer } from "../../lib/customer";
import { useWords } from "../../text/register";
import { word } from "../../text/word";
import { RegisterAnswer } from "../../ui/Freshness";
import { List } from "../../ui/List";
import { Badge, Button, Card, Empty, Name, Note } from "../../ui/parts";
import { RowForm } from "../../ui/RowForm";
import { RowLink } from "../../ui/RowLink";
import { complain } from "../../ui/toast";
import { useStep } from "./steps";
import { Cut, useCells } from "./Stock";
import { useText } from "./text";

export function Rules(): ReactElement {
	const t = useText();
	const w = t.loans;
	const words = useWords();
	const customer = useCustomer();
	const customerName = useCustomerNames();
	const mayWrite = useMayWrite();
	const writable = useTables().data?.writable ?? [];
	const [editing, setEditing] = useState<{ row?: Row }>();
	const answer = useRegister(["laptop rules", customer], (call) => loans.rules({ customer }, call));
	return (
		<>
			<RegisterAnswer of={answer}>
				{({ rules, totalRules, should, have, lacking, undecided, unmatched }) => (
					<>
						<Unmatched rules={unmatched} />
						<Card flush title={w.rules} actions={mayWrite && <Button slim icon="plus" onClick={() => setEditing({})}>{w.addRule}</Button>}>
							{totalRules === 0 ? (
								<Empty icon="register" title={w.noRules}>
									{w.noRulesHint}
								</Empty>
							) : (
								<List
									rows={rules}
									id={(r) => r.id}
									cells={[
										{ header: w.audience, cell: (r) => <RowLink row={r} /> },
										{ header: words.field("laptop"), cell: (r) => words.choice(r.fields.laptop ?? "") },
										{ header: words.field("min_remote_days"), hide: "s", cell: (r) => r.fields.min_remote_days },
										...(rules.some((r) => r.customer !== "") ? [{ header: t.common.customer, cell: (r: Row) => <Name>{r.customer ? customerName(r.customer) : w.ownFirm}</Name> }] : []),
										{ header: w.edit, acts: true, cell: (row) => writable.includes(row.customer) && <Button slim look="plain" onClick={() => setEditing({ row })}>{w.edit}</Button> },
									]}
								/>
							)}
						</Card>
						<Cut listed={rules.length} total={totalRules} />
						{totalRules > 0 && (
							<p>
								{w.coverage(have, should)} {undecided > 0 && w.undecided(undecided)}
							</p>
						)}
						<Lacking who={lacking} total={should - have} />
					</>
				)}
			</RegisterAnswer>
			{editing && <RowForm table="rules" row={editing.row} title={w.ruleTitle} preset={editing.row ? {} : { laptop: "yes" }} close={() => setEditing(undefined)} />}
		</>
	);
}

/** Warns of the rules that match nobody. */
export function Unmatched({ rules }: { rules: Row[] }): ReactElement | null {
	const w = useText().loans;
	return rules.length === 0 ? null : (
		<Note tone="warn">
			{w.unmatched(rules.length)}{" "}
			{rules.map((rule, i) => (
				<Fragment key={rule.id}>
					{i > 0 && ", "}
					<RowLink row={rule} />
				</Fragment>
			))}
			. {w.unmatchedHint}
		</Note>
	);
}

/** People who are not known to hold a laptop, for each of whom one can be requested. */
export function Lacking({ who, total }: { who: Unequipped[]; total: number }): ReactElement | null {
	const w = useText().loans;
	const words = useWords();
	const cells = useCells();
	const step = useStep();
	const { busy, run } = useAct();
	const writable = useTables().data?.writable ?? [];
	const request = ({ person, requested, hasLaptop }: Unequipped): ReactElement | false =>
		requested ? (
			<Badge>{words.choice("requested")}</Badge>
		) : (
			hasLaptop !== "reserved" &&
			writable.includes(person?.customer ?? "") && (
				<Button slim disabled={busy} onClick={() => void run(() => step({ step: "request", name: person?.id ?? "" }).catch(complain))}>
					{w.steps.request}
				</Button>
			)
		);
	return total === 0 ? null : (
		<>
			<Card flush title={w.who}>
				<List
					rows={who}
					id={(u) => u.person?.id ?? ""}
					cells={[
						{ header: words.field("person"), cell: (u) => <RowLink row={u.person} /> },
						...cells(who, (u) => u.person, ["role", "department", "location"]),
						{ header: w.laptop, cell: (u) => word(w.has, u.hasLaptop) },
						{ header: w.next, acts: true, cell: request },
					]}
				/>
			</Card>
			<Cut listed={who.length} total={total} />
		</>
	);
}
