import { type ReactElement, useEffect, useRef, useState } from "react";
import { usePolled } from "../../api/polled";
import { useTechnicians, useWhoami } from "../../api/queries";
import { deskService, writeEvent } from "../../api/tickets";
import type { Ticket, TicketEvent } from "../../gen/tickets_pb";
import { useAct } from "../../lib/act";
import { createDrafts } from "../../lib/drafts";
import { outside } from "../../lib/outside";
import { href, hrefWith } from "../../lib/router";
import { useStore } from "../../lib/store";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { CustomerLink } from "../../ui/CustomerLink";
import { Facts } from "../../ui/Facts";
import { Button, Card, Command, Fault, Field, Name, Note, PageHead, Time, withBreaks } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { useWorkText } from "../../work/text";
import { TicketState } from "../../work/TicketState";
import { Connect } from "./Connect";
import { useText } from "./text";

/** Whether an event calls for an answer. */
const isCall = (e: TicketEvent): boolean => ["requested", "alerted", "opened", "reply", "reopened"].includes(e.kind);

/** A controller of the previous release names no writers. */
const isWriter = (ticket: Ticket, name: string): boolean => ticket.writers.length === 0 || ticket.writers.includes(name);

export function TicketPage({ id }: { id: string }): ReactElement {
	const w = useText().tickets;
	const answer = usePolled(["tickets", id], (call) => deskService.get({ ticket: id }, call), { every: 5000 });
	const me = useWhoami().data?.technician ?? "";
	const mayWrite = (ticket: Ticket): boolean => isWriter(ticket, me);
	return (
		<div className="page">
			<PageHead title={<Name className="whole">{answer.data?.opening?.title ?? id}</Name>} sub={<a href={href("tickets")}>{w.back}</a>} actions={answer.data && <Connect ticket={answer.data} />} />
			<Answer of={answer}>
				{(ticket) => (
					<div className="ticket">
						<About ticket={ticket} mayWrite={mayWrite(ticket)} />
						<Card title={w.timeline}>
							<ol className="ticket-timeline">
								{ticket.timeline.map((e, i) => (
									<Entry key={e.id} event={e} missedCall={e.kind === "closed" && e.heard < ticket.timeline.slice(0, i).filter(isCall).length} />
								))}
							</ol>
							{mayWrite(ticket) && <Write ticket={ticket} />}
						</Card>
					</div>
				)}
			</Answer>
		</div>
	);
}

function About({ ticket, mayWrite }: { ticket: Ticket; mayWrite: boolean }): ReactElement {
	const t = useText();
	const w = t.tickets;
	const { due } = useWorkText().work;
	const { customer = "", machine = "", device = "", mail = "" } = ticket.opening ?? {};
	const { error, run } = useAct();
	const names = (useTechnicians().data ?? []).flatMap((x) => (!x.revoked && !x.serviceAccount && isWriter(ticket, x.name) ? x.name : []));
	const options = [...new Set(["", ticket.assignee, ...names])].map((name): [string, string] => [name, name || w.nobody]);
	const link = (
		<a href={href("devices", machine)}>
			<Name>{device}</Name>
		</a>
	);
	return (
		<Card title={ticket.id}>
			<div className="stack">
				<Facts
					list={[
						[w.state, <TicketState key="state" ticket={ticket} />],
						[due, ticket.deadline > 0n && <Time ms={Number(ticket.deadline)} />],
						[t.customers.one, customer && <CustomerLink label={customer} />],
						[w.device, machine && (outside ? device : link)],
						[w.mail, !mayWrite && mail],
						[w.assignee, !mayWrite && (ticket.assignee || w.nobody)],
					]}
				/>
				{mayWrite && (
					<>
						<Address key={mail} ticket={ticket} />
						<Select label={w.assignee} value={ticket.assignee} options={options} set={(assignee) => void run(() => writeEvent({ kind: "assigned", ticket: ticket.id, assignee }))} />
						{error !== null && <Fault error={error} />}
						<p className="dim small">{w.work}</p>
						<Command text={ticket.id} />
						<a href={hrefWith("assist", { reason: ticket.id })}>{w.assist}</a>
					</>
				)}
			</div>
		</Card>
	);
}

/** Where answers are mailed to, and whether they have arrived there. */
function Address({ ticket }: { ticket: Ticket }): ReactElement {
	const w = useText().tickets;
	const saved = ticket.opening?.mail ?? "";
	const [mail, setMail] = useState(saved);
	const { busy, error, run } = useAct();
	return (
		<form
			className="stack"
			onSubmit={(e) => {
				e.preventDefault();
				void run(() => writeEvent({ kind: "addressed", ticket: ticket.id, mail }));
			}}
		>
			{ticket.undelivered !== "" && (
				<Note tone="bad">
					<strong>{withBreaks(w.undelivered(saved))}</strong> <bdi lang="en">{ticket.undelivered}</bdi>
					<p>{w.undeliveredHint}</p>
				</Note>
			)}
			{ticket.deliveryUnknown && <Note tone="warn">{w.deliveryUnknown}</Note>}
			<Field label={w.mail}>{(id) => <input id={id} className="input" inputMode="email" autoComplete="off" value={mail} onChange={(e) => setMail(e.target.value)} />}</Field>
			{error !== null && <Fault error={error} />}
			{mail.trim() !== saved && (
				<div className="bar">
					<Button type="submit" disabled={busy}>
						{w.saveAddress}
					</Button>
				</div>
			)}
		</form>
	);
}

/** missedCall marks a closing whose author had not seen an earlier message. */
function Entry({ event: e, missedCall }: { event: TicketEvent; missedCall: boolean }): ReactElement {
	const t = useText();
	const w = t.tickets;
	const admin = useWhoami().data?.admin;
	const work = e.kind === "session" || e.kind === "job";
	return (
		<li data-kind={e.kind}>
			<p className="bar small">
				<strong>{missedCall ? w.notClosed : word(w.kinds, e.kind)}</strong>
				{e.author !== "" && <Name>{e.author}</Name>}
				<span className="dim">
					<Time ms={Number(e.time)} />
				</span>
			</p>
			<p className="lines" dir="auto">
				{e.kind === "job" ? <a href={href("jobs", e.id)}>{e.id}</a> : e.kind === "assigned" ? `→ ${e.assignee || w.nobody}` : e.kind === "addressed" ? `→ ${e.mail || w.nobody}` : e.text}
				{work && ` · ${e.device}`}
			</p>
			{missedCall && <p className="small dim">{w.notClosedWhy}</p>}
			{e.recorded && (admin ? <a href={href("recordings", e.id)}>{t.common.playRecording}</a> : <p className="small dim">{w.wasRecorded}</p>)}
		</li>
	);
}

/** What is typed, by ticket. Closing the tab would lose it, so the browser asks first. */
const [drafts, setDraft] = createDrafts<string>("warren.answers", (text) => typeof text === "string");
addEventListener("beforeunload", (e) => drafts.get().size > 0 && e.preventDefault());

function Write({ ticket }: { ticket: Ticket }): ReactElement {
	const w = useText().tickets;
	const text = useStore(drafts).get(ticket.id) ?? "";
	const setText = (typed: string): void => setDraft(ticket.id, typed || undefined);
	// What was added while the text was on its way stays.
	const clearSent = (): void => {
		const now = drafts.get().get(ticket.id) ?? "";
		setText(now.startsWith(text) ? now.slice(text.length).trimStart() : now);
	};
	const { busy, error, run } = useAct();
	// The answer can be typed at once, except on a phone, whose keyboard would cover the ticket.
	const field = useRef<HTMLTextAreaElement>(null);
	useEffect(() => {
		if (matchMedia("(pointer: fine)").matches) {
			field.current?.focus({ preventScroll: true });
		}
	}, []);
	// heard keeps the ticket open where a reply has come that this page does not show yet.
	const act = (kind: keyof typeof w.acts, needsText: boolean): ReactElement => (
		<Button
			look={kind === "answer" ? "main" : undefined}
			disabled={busy || (needsText && text.trim() === "")}
			onClick={() => void run(() => writeEvent({ kind, ticket: ticket.id, text, heard: ticket.calls }).then(clearSent))}
		>
			{kind === "closed" && text.trim() !== "" ? w.sendAndClose : w.acts[kind]}
		</Button>
	);
	return (
		<div className="stack">
			<Field label={w.write} note={w.writeNote}>
				{(id, noteId) => <textarea ref={field} id={id} aria-describedby={noteId} className="input" rows={4} value={text} onChange={(e) => setText(e.target.value)} />}
			</Field>
			{ticket.noMailServer && <Note tone="warn">{withBreaks(w.noMailServer(ticket.opening?.mail ?? ""))}</Note>}
			{error !== null && <Fault error={error} />}
			<div className="bar">
				{act("answer", true)}
				{act("note", true)}
				{act(ticket.state === "closed" ? "reopened" : "closed", false)}
			</div>
		</div>
	);
}
