import "../../styles/savings.css";
import type { ReactElement } from "react";
import { useRegister } from "../../api/register";
import { patience, savings } from "../../api/savings";
import type { SavingsGroup, SavingsResponse } from "../../gen/savings_pb";
import { useCustomer } from "../../lib/customer";
import { useTitle } from "../../lib/page";
import { useLanguage } from "../../lib/settings";
import { useWords } from "../../text/register";
import { RegisterAnswer } from "../../ui/Freshness";
import { Meter } from "../../ui/Meter";
import { NodeText } from "../../ui/NodeText";
import { Card, Note, PageHead } from "../../ui/parts";
import { ReportDownloads } from "../../ui/ReportDownloads";
import { Findings } from "./Findings";
import { page } from "./page";
import { useText } from "./text";

export default function Savings(): ReactElement {
	const w = useText().savings;
	const request = { customer: useCustomer(), language: useLanguage() };
	const answer = useRegister(["savings", request], (call) => savings.savings({ ...request, limit: 50 }, { ...call, timeoutMs: patience }), { every: 600_000 });
	const actions = answer.data && <ReportDownloads words={w} render={(format) => savings.savings({ ...request, format, limit: 1 })} />;
	return (
		<div className="page">
			<PageHead title={useTitle(page)} sub={w.sub} actions={actions} />
			<RegisterAnswer of={answer}>
				{(report) => (
					<>
						{report.unchecked.length > 0 && (
							<Note tone="warn">
								{report.unchecked.map((sentence) => (
									<div key={sentence}>
										<NodeText text={sentence} />
									</div>
								))}
							</Note>
						)}
						<Overview report={report} />
						{report.groups.map((group) => group.count > 0 && <Findings key={group.kind} group={group} />)}
					</>
				)}
			</RegisterAnswer>
		</div>
	);
}

/** The share that an amount has of its own currency's total. */
function share(amount: string, totals: string[]): number {
	const whole = Number(totals.find((total) => total.slice(0, 3) === amount.slice(0, 3))?.slice(4));
	return whole > 0 ? Number(amount.slice(4)) / whole : 0;
}

function Overview({ report }: { report: SavingsResponse }): ReactElement {
	const w = useText().savings;
	const words = useWords();
	const without = (group: SavingsGroup): string => (group.findings.some((f) => f.saving.length > 0) ? w.countedAbove : group.findings.some((f) => f.savingIncomplete) ? w.unpriced : "");
	const saving = report.saving.map(words.money).join(" + ");
	const headline = saving === "" ? (report.savingIncomplete ? w.notKnown : w.nothing) : (report.savingIncomplete ? w.atLeast : w.yearly)(saving);
	return (
		<Card title={w.overview}>
			<div className="stack">
				{report.groups.some((group) => group.count > 0) && (
					<div>
						<p className="savings-total">{headline}</p>
						{report.oneOff.length > 0 && <p className="dim">{w.oneOffApart(report.oneOff.map(words.money).join(" + "))}</p>}
					</div>
				)}
				<ul className="savings-kinds">
					{report.groups.map((group) => (
						<li key={group.kind}>
							<span className={group.count > 0 ? "found" : "dim"} title={group.method}>
								{group.title}
							</span>
							<span className="dim">
								{[(group.count > 0 || group.notJudged === 0) && w.findings(group.count), group.notJudged > 0 && w.notJudged(words.number(group.notJudged))].filter(Boolean).join(", ")}
							</span>
							<div className="amounts">
								{group.saving.map((amount) => (
									<div key={amount}>
										<Meter ratio={share(amount, report.saving)} tone="" />
										<span>{words.money(amount)}</span>
									</div>
								))}
								{group.saving.length === 0 && <span className="dim">{without(group)}</span>}
							</div>
						</li>
					))}
				</ul>
				<p className="dim small">
					{w.counted} {report.groups.some((group) => group.notJudged > 0) && w.whyNotJudged}
				</p>
			</div>
		</Card>
	);
}
