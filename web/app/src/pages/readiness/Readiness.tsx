import { type ComponentProps, type ReactElement, useState } from "react";
import { useMayWrite } from "../../api/register";
import type { ReadinessBlocker, ReadinessResponse, ReadinessStep } from "../../gen/assess_pb";
import { useCustomer } from "../../lib/customer";
import { useTitle } from "../../lib/page";
import { href } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import "../../styles/readiness.css";
import { useWords } from "../../text/register";
import { RegisterAnswer } from "../../ui/Freshness";
import { List } from "../../ui/List";
import { Badge, Button, Card, Empty, Note, PageHead } from "../../ui/parts";
import { ReportDownloads } from "../../ui/ReportDownloads";
import { RowForm } from "../../ui/RowForm";
import { RowLink, RowValue } from "../../ui/RowLink";
import { Tile } from "../../ui/Tile";
import { page } from "./page";
import { Questions } from "./Questions";
import { assess, useReadiness } from "./queries";
import { Blocker, Score } from "./Score";
import { useText } from "./text";

export default function Readiness({ args }: { args: string[] }): ReactElement {
	const customer = useCustomer();
	const [view, row = ""] = args;
	return view === "questions" ? <Questions key={`${customer} ${row}`} customer={customer} row={row} /> : <Overview />;
}

type Form = Omit<ComponentProps<typeof RowForm>, "close">;

const decisionFields = ["name", "action", "about", "responsible", "due", "state", "reason"];

function Overview(): ReactElement {
	const w = useText().readiness;
	const words = useWords();
	const title = useTitle(page);
	const writes = useMayWrite();
	const readiness = useReadiness();
	const request = { customer: useCustomer(), language: useLanguage() };
	const [form, setForm] = useState<Form>();
	const addOperation = writes && (
		<Button icon="plus" onClick={() => setForm({ table: "components", title: w.addOperation, preset: { kind: "operation" }, first: ["name", "critical", "needs"] })}>
			{w.addOperation}
		</Button>
	);
	const propose = ({ component, proposal }: ReadinessBlocker): void => {
		const { id = "", name = "", customer = "" } = component ?? {};
		const preset = { name: w.decisionName(words.choice(proposal), name), action: proposal, about: id, state: "proposed" };
		setForm({ table: "decisions", preset, names: { [id]: name }, customer, first: decisionFields });
	};
	const actions = (
		<>
			{readiness.data && <ReportDownloads words={w} render={(format) => assess.readiness({ ...request, format })} />}
			{writes && (
				<a className="btn main-act" href={href("readiness", "questions")}>
					{w.answer}
				</a>
			)}
		</>
	);
	return (
		<div className="page readiness">
			<PageHead title={title} sub={w.sub} actions={actions} />
			<RegisterAnswer of={readiness}>
				{(r) => (
					<>
						<section className="tiles" aria-label={w.fourSteps}>
							{r.steps.map((step) => (
								<Step key={step.name} step={step} of={r} />
							))}
						</section>
						<Card title={w.operations} actions={addOperation} flush>
							{r.operations.length === 0 ? (
								<Empty icon="gauge" title={w.noOperations}>
									{w.noOperationsWhy}
								</Empty>
							) : (
								<>
									<ul className="scores">
										{r.operations.map((o) => (
											<Score key={o.operation?.id} of={o} />
										))}
									</ul>
									<footer>
										{w.meaning} {r.totalOperations > r.operations.length && w.first(r.operations.length, r.totalOperations)}
									</footer>
								</>
							)}
						</Card>
						<Decisions of={r} propose={propose} add={writes ? () => setForm({ table: "decisions", preset: { state: "proposed" }, first: decisionFields }) : undefined} />
						{r.conflicts.length > 0 && (
							<Card title={w.conflicts}>
								<ul className="stack blockers">
									{r.conflicts.map((row) => (
										<li key={row.id}>
											<span>
												<RowLink row={row} /> {w.conflictsWith} <RowValue row={row} field={{ key: "conflicts_with", type: "links", to: "components" }} />
											</span>
										</li>
									))}
									{r.totalConflicts > r.conflicts.length && <li className="dim">{w.more(r.totalConflicts - r.conflicts.length)}</li>}
								</ul>
							</Card>
						)}
					</>
				)}
			</RegisterAnswer>
			{form && <RowForm {...form} close={() => setForm(undefined)} />}
		</div>
	);
}

function Step({ step, of: r }: { step: ReadinessStep; of: ReadinessResponse }): ReactElement {
	const w = useText().readiness;
	const words = useWords();
	const [title = step.name, counted, none] = w.steps[step.name] ?? [];
	const places: Record<string, string> = { assess: href("readiness", "questions"), hardware: href("loans"), continuity: href("register", "runbooks") };
	const figure = (
		<>
			{words.number(step.done)} <small>{w.of(words.number(step.total))}</small>
		</>
	);
	return (
		<Tile
			to={places[step.name] ?? href("register", "components")}
			what={title}
			big={step.total === 0 ? "–" : figure}
			ratio={step.total === 0 ? 0 : step.done / step.total}
			tone="accent"
			more={[step.total === 0 ? none : counted, step.name === "map" && w.mapped(r.components, r.vendors)].filter(Boolean).join("; ")}
		/>
	);
}

function Decisions({ of: r, propose, add }: { of: ReadinessResponse; propose: (b: ReadinessBlocker) => void; add: (() => void) | undefined }): ReactElement {
	const w = useText().readiness;
	const words = useWords();
	const adding = add && (
		<Button icon="plus" onClick={add}>
			{w.addDecision}
		</Button>
	);
	return (
		<Card title={words.table("decisions")} actions={adding} flush>
			{r.totalUndecided > 0 && (
				<div className="body stack">
					<Note tone="warn">{w.undecided(r.totalUndecided)}</Note>
					<ul className="stack blockers">
						{r.undecided.map((b) => (
							<Blocker key={b.component?.id} of={b} propose={() => propose(b)} />
						))}
						{r.totalUndecided > r.undecided.length && <li className="dim">{w.more(r.totalUndecided - r.undecided.length)}</li>}
					</ul>
				</div>
			)}
			{r.decisions.length === 0 ? (
				r.totalUndecided === 0 && <p className="body dim">{w.noDecisions}</p>
			) : (
				<List
					rows={r.decisions}
					id={(d) => d.id}
					cells={[
						{ header: words.field("state"), cell: (d) => <Badge tone={d.fields.state === "done" ? "ok" : ""}>{words.choice(d.fields.state ?? "proposed")}</Badge> },
						{ header: words.one("decisions"), cell: (d) => <RowLink row={d} /> },
						{ header: words.field("action"), cell: (d) => words.choice(d.fields.action ?? ""), hide: "m" },
						{ header: words.field("about"), cell: (d) => <RowValue row={d} field={{ key: "about", type: "links" }} />, hide: "m" },
						{ header: words.field("responsible"), cell: (d) => (d.fields.responsible ? <RowValue row={d} field={{ key: "responsible", type: "text" }} /> : words.choice(d.fields.owner ?? "")), hide: "s" },
						{ header: words.field("due"), cell: (d) => <RowValue row={d} field={{ key: "due", type: "date" }} />, hide: "s" },
					]}
				/>
			)}
			{r.totalDecisions > r.decisions.length && <footer>{w.first(r.decisions.length, r.totalDecisions)}</footer>}
		</Card>
	);
}
