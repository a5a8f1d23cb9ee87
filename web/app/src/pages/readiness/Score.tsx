import { Fragment, type ReactElement } from "react";
import { useMayWrite } from "../../api/register";
import type { OperationReadiness, ReadinessBlocker } from "../../gen/assess_pb";
import { href } from "../../lib/router";
import { useWords } from "../../text/register";
import { word } from "../../text/word";
import { Badge, Button } from "../../ui/parts";
import { RowLink } from "../../ui/RowLink";
import { useText } from "./text";

/** An operation's readiness as a bar, with what holds it back. */
export function Score({ of: o }: { of: OperationReadiness }): ReactElement {
	const w = useText().readiness;
	const { id = "", name = "", critical, customer = "" } = o.operation ?? {};
	const writes = useMayWrite(customer);
	const unlisted = o.unknown - o.missing - o.unassessed.length;
	const parts = [
		{ look: "ready", n: o.ready, text: w.ready(o.ready) },
		{ look: "not-ready", n: o.notReady, text: w.notReady(o.notReady) },
		{ look: "unknown", n: o.unknown, text: w.unknown(o.unknown) },
	].filter((part) => part.n > 0);
	return (
		<li aria-label={name}>
			<div className="head">
				<RowLink row={o.operation} />
				{critical && <Badge tone="accent">{w.critical}</Badge>}
				{o.percent === undefined ? (
					<span className="score dim">{o.unknown > 0 ? w.notAssessed : w.needsNothing}</span>
				) : (
					<span className="score">
						{o.unknown > 0 && <span className="dim">{w.atLeast} </span>}
						<strong className="num">{w.percent(o.percent)}</strong>
					</span>
				)}
			</div>
			{parts.length > 0 && (
				<>
					<div className="shares" aria-hidden="true">
						{parts.map((part) => (
							<span key={part.look} className={part.look} style={{ flexGrow: part.n }} />
						))}
					</div>
					<p className="bar small dim">
						{parts.map((part) => part.text).join(", ")}
						{writes && o.unknown > o.missing && (
							<a className="btn slim" href={href("readiness", "questions", id)} aria-label={w.assessOne(name)}>
								{w.assess}
							</a>
						)}
					</p>
				</>
			)}
			{o.notReady + o.unknown > 0 && (
				<ul className="blockers">
					{o.blockers.map((b) => (
						<Blocker key={b.component?.id} of={b} />
					))}
					{o.notReady > o.blockers.length && <li className="dim">{w.more(o.notReady - o.blockers.length)}</li>}
					{o.unassessed.length > 0 && (
						<li>
							<span>
								{w.unassessed}{" "}
								{o.unassessed.map((row, i) => (
									<Fragment key={row.id}>
										{i > 0 && ", "}
										<RowLink row={row} />
									</Fragment>
								))}{" "}
								{unlisted > 0 && w.more(unlisted)}
							</span>
						</li>
					)}
					{o.missing > 0 && <li>{w.missing(o.missing)}</li>}
				</ul>
			)}
		</li>
	);
}

/** A component that is not ready, and its decision. With propose, it offers to make the one that fits. */
export function Blocker({ of: b, propose }: { of: ReadinessBlocker; propose?: () => void }): ReactElement {
	const w = useText().readiness;
	const words = useWords();
	const writes = useMayWrite(b.component?.customer ?? "");
	const action = words.choice(b.proposal);
	return (
		<li>
			<span>
				<RowLink row={b.component} /> {b.reasons.map((reason) => word(w.reasons, reason)).join(", ")}
			</span>
			{b.decision !== undefined ? (
				<span className="dim">
					{words.one("decisions")}: <RowLink row={b.decision} />
				</span>
			) : propose && writes ? (
				<Button slim aria-label={w.proposeFor(action, b.component?.name ?? "")} onClick={propose}>
					{w.propose(action)}
				</Button>
			) : (
				<Badge tone="warn">{w.noDecision}</Badge>
			)}
		</li>
	);
}
