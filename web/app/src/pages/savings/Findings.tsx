import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { useMayWrite } from "../../api/register";
import type { Saving, SavingsGroup } from "../../gen/savings_pb";
import { useCustomer } from "../../lib/customer";
import { useWords } from "../../text/register";
import { Badge, Button, Card, Command, Name } from "../../ui/parts";
import { RowForm } from "../../ui/RowForm";
import { RowLink } from "../../ui/RowLink";
import { useText } from "./text";

/** The findings of one kind. */
export function Findings({ group }: { group: SavingsGroup }): ReactElement {
	const w = useText().savings;
	const words = useWords();
	const more = group.count - group.findings.length;
	return (
		<Card title={group.title} flush>
			<ul className="savings-findings">
				{group.findings.map((f) => (
					<Finding key={`${f.customer} ${f.name} ${f.rows[0]?.id} ${f.evidence}`} finding={f} kind={group.kind} />
				))}
			</ul>
			<footer className="dim small">
				{more > 0 && w.more(words.number(more))} {group.method}
			</footer>
		</Card>
	);
}

function Finding({ finding: f, kind }: { finding: Saving; kind: string }): ReactElement {
	const w = useText().savings;
	const words = useWords();
	const customerName = useCustomerNames();
	const chosen = useCustomer();
	const mayWrite = useMayWrite(f.customer);
	const [deciding, setDeciding] = useState(false);
	const several = kind === "overlap" || kind === "job";
	const saving = f.saving.map(words.money).join(" + ");
	const state = f.decision?.fields.state;
	return (
		<li>
			<div className="about">
				<div className="bar">
					<strong>{several || f.rows[0] === undefined ? <Name className="whole">{f.name}</Name> : <RowLink row={f.rows[0]} />}</strong>
					{f.customer !== "" && chosen === "" && <Badge>{customerName(f.customer)}</Badge>}
					{saving === "" ? f.savingIncomplete && <span className="dim">{w.unpriced}</span> : <span>{(f.savingIncomplete ? w.atLeast : w.yearly)(saving)}</span>}
					{f.oneOff.length > 0 && <span className="dim">{w.paidOnce(f.oneOff.map(words.money).join(" + "))}</span>}
				</div>
				<bdi className="dim">{f.evidence}</bdi>
				{several && (
					<div className="bar">
						{f.rows.map((row) => (
							<RowLink key={row.id} row={row} />
						))}
					</div>
				)}
				{f.command !== "" && <Command text={f.command} />}
			</div>
			{f.decision ? (
				<div className="bar">
					{w.decision} <RowLink row={f.decision} /> {state && <Badge>{words.choice(state)}</Badge>}
				</div>
			) : (
				mayWrite && (
					<Button slim aria-label={w.decideOn(f.name)} onClick={() => setDeciding(true)}>
						{w.decide}
					</Button>
				)
			)}
			{deciding && <RowForm table="decisions" customer={f.customer} {...decisionOf(f, kind, words.choice(f.action))} close={() => setDeciding(false)} />}
		</li>
	);
}

/**
 * The values that a decision begins with. Everybody who reads the register reads it, so it has
 * neither the name of a desktop's holder nor the arguments of a command.
 */
function decisionOf(f: Saving, kind: string, action: string): { preset: Record<string, string>; names: Record<string, string> } {
	const rows = f.rows.filter((row) => row.customer === f.customer);
	return {
		preset: {
			name: `${action}: ${kind === "job" ? f.name.split(" ")[0] : f.name}`,
			action: f.action,
			about: rows.map((row) => row.id).join(" "),
			state: "proposed",
			reason: kind === "laptop" ? "" : f.evidence,
		},
		names: Object.fromEntries(rows.map((row) => [row.id, row.name])),
	};
}
