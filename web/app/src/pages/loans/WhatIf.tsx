import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { problemOf } from "../../api/fault";
import { loans } from "../../api/loans";
import { useRegister } from "../../api/register";
import type { WhatIfResponse } from "../../gen/loans_pb";
import { useCustomer } from "../../lib/customer";
import { useLanguage } from "../../lib/settings";
import { useSettled } from "../../lib/settled";
import { useWords } from "../../text/register";
import { RegisterAnswer } from "../../ui/Freshness";
import { Button, Card, Empty, Note, TextField } from "../../ui/parts";
import { ReportDownloads } from "../../ui/ReportDownloads";
import { Lacking, Unmatched } from "./Rules";
import { useText } from "./text";

export function WhatIf(): ReactElement {
	const w = useText().loans;
	const words = useWords();
	const chosen = useCustomer();
	const language = useLanguage();
	const [typed, setTyped] = useState({ people: "", department: "", role: "", location: "" });
	const [onlyOwn, setOnlyOwn] = useState(false);
	const request = {
		customer: chosen || (onlyOwn && typed.people !== "" ? "-" : ""),
		people: Number(useSettled(typed.people)),
		department: useSettled(typed.department).trim(),
		role: useSettled(typed.role).trim(),
		location: useSettled(typed.location).trim(),
	};
	const answer = useRegister(["what-if", request], (call) => loans.whatIf(request, call), { keep: true });
	return (
		<>
			<div className="surge-fields">
				<TextField label={w.people} inputMode="numeric" maxLength={7} placeholder={w.everybody} value={typed.people} set={(text) => setTyped({ ...typed, people: text.replace(/\D/g, "") })} />
				{(["department", "role", "location"] as const).map((key) => (
					<TextField key={key} label={words.field(key)} placeholder={w.everybody} value={typed[key]} set={(text) => setTyped({ ...typed, [key]: text })} />
				))}
			</div>
			{request.customer === "-" && <p className="dim small">{w.onlyOwn}</p>}
			{answer.error !== undefined && problemOf(answer.error).id.includes("/several-customers") ? (
				<Note tone="warn">
					{w.severalCustomers}{" "}
					<Button slim onClick={() => setOnlyOwn(true)}>
						{w.onlyOwn}
					</Button>
				</Note>
			) : (
				<RegisterAnswer of={answer}>
					{(r) => (
						<>
							<Unmatched rules={r.unmatched} />
							<Card>
								{r.people > 0 ? (
									<div className="stack">
										{r.matching === 0 && <Note tone="warn">{w.nobodyCounted}</Note>}
										<Picture of={r} />
										<div className="bar">
											<ReportDownloads words={w} render={(format) => loans.whatIf({ ...request, format, language })} />
										</div>
									</div>
								) : (
									<Empty icon="register" title={w.nobody}>
										{w.nobodyHint}
									</Empty>
								)}
							</Card>
							<Lacking who={r.who} total={r.totalWho} />
						</>
					)}
				</RegisterAnswer>
			)}
		</>
	);
}

/** All who stay at home as one bar, by where their laptop comes from. */
function Picture({ of: r }: { of: WhatIfResponse }): ReactElement {
	const w = useText().loans;
	const counts = { equipped: r.equipped, reserved: r.reserved, fromStock: r.lacking + r.unlisted - r.shortfall, unknown: r.unknown, ineligible: r.ineligible, shortfall: r.shortfall };
	const parts = (Object.keys(counts) as (keyof typeof counts)[]).filter((part) => counts[part] > 0);
	const notes = [`${w.stock(r.stock)}.`, r.people < r.matching && w.worstCase(r.matching), r.undecided && w.takenToNeed(r.undecided), r.unlisted && w.unlisted(r.unlisted), r.unknownStock && w.apart(r.unknownStock)];
	return (
		<div className="stack">
			<p className="surge-verdict" aria-live="polite">
				{r.shortfall > 0 ? w.short(r.shortfall, r.people) : r.unknown > 0 ? w.unsure : w.enough}
			</p>
			{r.shortfall > 0 && <Cost of={r} />}
			<div className="surge-bar" aria-hidden="true">
				{parts.map((part) => (
					<span key={part} className={`surge-${part}`} style={{ flexGrow: counts[part] }} />
				))}
			</div>
			<ul className="surge-legend">
				{parts.map((part) => (
					<li key={part}>
						<span className={`surge-${part}`} />
						{w.parts[part]}: <strong>{counts[part]}</strong>
					</li>
				))}
			</ul>
			<p className="dim small">{notes.filter(Boolean).join(" ")}</p>
		</div>
	);
}

/** What the missing laptops cost, and where each price comes from. */
function Cost({ of: r }: { of: WhatIfResponse }): ReactElement {
	const w = useText().loans;
	const words = useWords();
	const customerName = useCustomerNames();
	return r.cost.length === 0 ? (
		<p>{w.noPrice}</p>
	) : (
		<div>
			<p>{w.costs(r.cost.map(words.money).join(" + "))}</p>
			{r.purchases.map((p) => (
				<p key={p.customer} className="dim small">
					{r.purchases.length > 1 && <bdi>{p.customer === "" ? w.yourFirm : customerName(p.customer)}: </bdi>}
					{p.price === "" ? w.unpriced(p.laptops) : w.priced(p.laptops, words.money(p.price), p.basedOn)}
				</p>
			))}
		</div>
	);
}
