import { type ReactElement, useEffect, useRef, useState } from "react";
import { problemOf } from "../../api/fault";
import { useDevices, useMine } from "../../api/queries";
import { refreshRegister, useMayWrite, useTables } from "../../api/register";
import type { Assessment, AssessmentQuestion } from "../../gen/assess_pb";
import { useAct } from "../../lib/act";
import { customerCode } from "../../lib/customer";
import { href } from "../../lib/router";
import { useWords } from "../../text/register";
import { word } from "../../text/word";
import { Freshness, RegisterAnswer } from "../../ui/Freshness";
import { Meter } from "../../ui/Meter";
import { Button, Card, Empty, Fault, Loading, Name, Note, PageHead, Wrong } from "../../ui/parts";
import { sayChanged } from "../../ui/RowForm";
import { RowLink } from "../../ui/RowLink";
import { Select } from "../../ui/Select";
import { assess } from "./queries";
import { type Asked, type Round, useRound } from "./round";
import { useText } from "./text";

/** The guided page: the open questions, one at a time. With a row, only those about it and what it needs. */
export function Questions({ customer, row }: { customer: string; row: string }): ReactElement {
	const w = useText().questions;
	const tables = useTables();
	const writes = useMayWrite();
	const [pass, setPass] = useState(0);
	const back = (
		<a className="btn" href={href("readiness")}>
			{w.toScores}
		</a>
	);
	return (
		<div className="page questions">
			<PageHead title={w.title} sub={w.sub} actions={back} />
			{writes ? <Pass key={pass} customer={customer} row={row} again={() => setPass(pass + 1)} /> : <RegisterAnswer of={tables}>{() => <Note>{w.readOnly}</Note>}</RegisterAnswer>}
		</div>
	);
}

function Pass({ customer, row, again }: { customer: string; row: string; again: () => void }): ReactElement {
	const t = useText();
	const w = t.questions;
	const round = useRound(customer, row);
	const accepting = useAct();
	const frame = useRef<HTMLDivElement>(null);
	const { asked, at, unfetched, failed } = round;
	const current = asked[at];
	const open = asked.filter((a) => a.question.answer === "").length + (unfetched ?? 0);
	useEffect(() => frame.current?.focus({ preventScroll: true }), [at, failed]);
	const acceptAll = async (): Promise<void> => {
		await round.settled();
		const r = await assess.answer({ customer, accept: true, all: true });
		sayChanged(w.accepted(r.answers), r.change, t);
		await refreshRegister();
		again();
	};
	return (
		// The keys work while the focus is in here, so that they disturb nothing else.
		<div
			ref={frame}
			tabIndex={-1}
			className="stack pass"
			onKeyDown={(e) => {
				const target = e.target as Element;
				const act = keysOf(round).get(e.key.toLowerCase());
				const taken = target.closest(e.key === "Enter" ? "a, button, select" : "select") !== null;
				if (act !== undefined && !taken && !e.ctrlKey && !e.metaKey && !e.altKey && !e.repeat) {
					e.preventDefault();
					act();
				}
			}}
		>
			<Freshness of={round.freshness} />
			{failed && <Wrong problem={problemOf(failed.error)} before={failed.name && w.unsaved(failed.name)} again={round.retry} />}
			{current !== undefined ? (
				<Question asked={current} round={round} />
			) : !round.ended || round.saving > 0 ? (
				failed === undefined && <Loading />
			) : (
				<Card>
					<div role="status">
						<Empty icon="check" title={open === 0 ? w.done : w.end}>
							{open === 0 ? w.doneWhy : w.stillOpen(open)}
						</Empty>
					</div>
					<div className="bar centred">
						{at > 0 && <Button onClick={() => round.move(-1)}>{w.back}</Button>}
						{open > 0 && <Button onClick={again}>{w.again}</Button>}
					</div>
				</Card>
			)}
			{current !== undefined && row === "" && (
				<div className="bar">
					<Button look="plain" icon="check" disabled={accepting.busy} onClick={() => void accepting.run(acceptAll)}>
						{w.acceptAll}
					</Button>
				</div>
			)}
			{accepting.error !== null && <Fault error={accepting.error} />}
		</div>
	);
}

function keysOf(round: Round): Map<string, () => void> {
	const keys: [string[], () => void][] = [
		[["y", "j"], () => round.answer("yes")],
		[["n"], () => round.answer("no")],
		[["p", "t"], () => round.answer("partly")],
		[["enter"], () => round.answer()],
		[["s", "arrowright"], () => round.move(1)],
		[["c"], round.skipComponent],
		[["b", "arrowleft"], () => round.move(-1)],
	];
	return new Map(keys.flatMap(([names, act]) => names.map((name) => [name, act])));
}

function Question({ asked: { of, question: q }, round }: { asked: Asked; round: Round }): ReactElement {
	const w = useText().questions;
	const words = useWords();
	const total = round.asked.length + (round.unfetched ?? 0);
	const key = (label: string, shortcut: string, act: () => void, more?: Parameters<typeof Button>[0]): ReactElement => (
		<Button key={label} aria-keyshortcuts={shortcut} onClick={act} {...more}>
			{label} <kbd aria-hidden="true">{shortcut}</kbd>
		</Button>
	);
	const answers = q.key === "automatable" ? ["yes", "partly", "no"] : ["yes", "no"];
	return (
		<Card>
			<div className="stack">
				<div>
					<p className="small dim">
						{w.position(round.at + 1, total)} {round.saving > 0 && `· ${w.saving}`}
					</p>
					<Meter ratio={round.at / total} tone="accent" />
				</div>
				<div className="stack asked" aria-live="polite" aria-atomic="true">
					<div>
						<p className="subject">
							<RowLink row={of.component} />
						</p>
						<p className="dim">
							<Name>{[words.choice(of.component?.kind ?? "") || words.one(of.component?.table ?? ""), of.component?.customer, of.neededBy && w.neededBy(of.neededBy)].filter(Boolean).join(" · ")}</Name>
						</p>
					</div>
					<h2>{word(w.asked, q.key)}</h2>
					{of.machines > 1 && <p className="dim"><bdi>{(q.key === "critical" ? w.forModelUnlessCritical : w.forModel)(of.machines, of.model)}</bdi></p>}
					<Evidence of={q} />
				</div>
				<div className="bar">
					{answers.map((answer) => key(word(w.answers, answer), answer.charAt(0).toUpperCase(), () => round.answer(answer), { "aria-pressed": q.answer === answer }))}
					{q.suggestion !== "" && q.answer === "" && key(w.accept, "Enter", () => round.answer(), { look: "main" })}
				</div>
				<div className="bar">
					{key(w.back, "B", () => round.move(-1), { look: "plain", disabled: round.at === 0 })}
					{key(w.skip, "S", () => round.move(1), { look: "plain" })}
					{key(w.skipComponent, "C", round.skipComponent, { look: "plain" })}
				</div>
				{q.key === "reachable" && of.component?.table === "components" && <Probe key={round.at} of={of} found={(question) => round.found(round.at, question)} />}
			</div>
		</Card>
	);
}

function Evidence({ of: q }: { of: AssessmentQuestion }): ReactElement | null {
	const w = useText().questions;
	const words = useWords();
	const dated = q.date !== "" || ["agent", "source", "job"].includes(q.evidence);
	return q.evidence === "" ? null : (
		<Note>
			{q.suggestion !== "" && <strong>{w.suggested(words.choice(q.suggestion))} </strong>}
			<bdi>{w.found[q.evidence]?.(q.subject) ?? q.evidence}</bdi> {dated && `${word(w.dated, q.key)} ${q.date === "" ? w.undated : words.date(q.date)}.`} {q.outdated && w.outdated}
		</Note>
	);
}

function Probe({ of, found }: { of: Assessment; found: (question: AssessmentQuestion) => void }): ReactElement {
	const w = useText().questions;
	const [device, setDevice] = useState("");
	const { busy, error, run } = useAct();
	const reached = new Set(useMine().data?.places.map((p) => p.device));
	const machines = (useDevices().data ?? []).filter((d) => d.online && !(d.monitored && !reached.has(d.id)) && d.role !== "client" && ["", of.component?.customer].includes(customerCode(d.customer)));
	if (of.address === "") {
		return <p className="small dim">{w.noAddress}</p>;
	}
	const probe = async (): Promise<void> => {
		const { reachable } = await assess.probe({ row: of.component?.id ?? "", device });
		if (reachable !== undefined) {
			found(reachable);
		}
	};
	return (
		<div className="stack probe">
			<Select label={w.probeFrom} note={w.probeNote(of.address)} value={device} set={setDevice} options={[["", w.choose], ...machines.map((d): [string, string] => [d.id, d.name])]} />
			<div className="bar">
				<Button disabled={busy || device === ""} onClick={() => void run(probe)}>
					{w.probe}
				</Button>
			</div>
			{error !== null && <Fault error={error} />}
		</div>
	);
}
