import { type ReactElement, type ReactNode, useState } from "react";
import type { Problem } from "../../api/fault";
import { awaitsPerson, type Desk, type Shown } from "../../desk/desk";
import { useNow } from "../../lib/clock";
import { errorLine } from "../../text/error";
import { inWords, saidOf } from "../../text/said";
import { Button, Name, Note, TextField, Wrong } from "../../ui/parts";
import { whose } from "./menus";
import { type Text, useText } from "./text";
import { chooseVerb } from "./verb";

/** What lies over the picture while there is none, or something is to be said. */
export function Over(props: { desk: Desk; shown: Shown; choose: (display: string) => void }): ReactElement | null {
	const t = useText();
	const now = useNow(1000);
	const { desk, shown } = props;
	const left = (until: number): number => Math.max(0, Math.ceil((until - now) / 1000));
	const awaited = awaitsPerson(shown.problem) ? shown.problem : undefined;
	// There was a picture of it.
	const ended = shown.gone && shown.ready !== undefined && awaited === undefined;
	const gone = t.desk.gone(shown.display || (shown.ready?.display ?? ""));
	const again = (
		<Button slim icon="refresh" onClick={() => desk.connect()}>
			{t.desk.open}
		</Button>
	);
	const told = shown.problem === undefined ? "" : what(shown.problem, t);
	const others = shown.displays.filter((d) => d.name !== shown.display);
	const instead = (shown.gone || awaited !== undefined) && others.length > 0 && (
		<div className="desk-others" role="group" aria-label={t.desk.others}>
			<span>{t.desk.others}</span>
			{others.map((d) => (
				<Button key={d.name} slim icon="devices" onClick={() => props.choose(d.name)}>
					<Name>{whose(d)}</Name>
				</Button>
			))}
		</div>
	);
	if (shown.restartJob !== undefined && awaited === undefined && (shown.phase === "lost" || shown.phase === "connecting")) {
		return (
			<Say>
				<div>{desk.retries.awaitsRestart ? t.desk.restarting : t.desk.notBack}</div>
				{ended && instead}
			</Say>
		);
	}
	switch (shown.phase) {
		case "reason":
			return (
				<Say>
					<Reason desk={desk} reason="" />
				</Say>
			);
		case "connecting":
			return (
				<Say>
					<div>{ended ? gone : shown.ready !== undefined ? t.desk.connectingAgain : t.desk.connecting}</div>
					{ended && instead}
				</Say>
			);
		case "asking":
			return <Say>{t.desk.asking(left(shown.askedUntil))}</Say>;
		case "password":
			return (
				<Say>
					<Password desk={desk} wrong={shown.wrongPassword} />
				</Say>
			);
		case "lost":
			return (
				<Say>
					<div>
						{awaited !== undefined && <Why problem={awaited} />}
						{ended ? gone : awaited === undefined && told !== "" && <bdi>{told}</bdi>}
						<div>{(ended ? t.desk.askedAgain : told !== "" ? t.desk.tryingAgain : t.terminal.reconnecting)(left(shown.retryAt))}</div>
					</div>
					{again}
					{instead}
				</Say>
			);
		case "ended":
			return (
				<Say>
					{ended || shown.problem === undefined ? (
						<div>{ended ? gone : t.desk.ended}</div>
					) : (
						<Why problem={shown.problem} />
					)}
					{shown.problem?.kind === "denied" && shown.verb === "control" && !shown.begun && shown.ready === undefined && (
						<Button slim icon="eye" onClick={() => chooseVerb("view")}>
							{t.desk.openView}
						</Button>
					)}
					{desk.consent(shown.verb) ? <Reason desk={desk} reason={shown.reason ?? ""} again /> : again}
					{instead}
				</Say>
			);
		case "open":
			if (!shown.picture) {
				return <Say>{t.desk.waiting}</Say>;
			}
			return shown.note === undefined ? null : (
				<Say small>
					<div>
						<bdi>{inWords(shown.note.said, shown.note.text, t)}</bdi>
					</div>
					<Button slim look="plain" icon="close" aria-label={t.common.close} onClick={() => desk.hush()} />
				</Say>
			);
	}
}

/** The longest reason that a device takes, in bytes. */
const longestReason = 256;

/** Why the technician wants to look, for who is asked: it may stay empty. */
function Reason({ desk, reason, again }: { desk: Desk; reason: string; again?: boolean }): ReactElement {
	const t = useText();
	const [text, setText] = useState(reason);
	const set = (v: string): void => {
		if (new TextEncoder().encode(v).length <= longestReason) {
			setText(v);
		}
	};
	return (
		<form
			className="desk-reason"
			onSubmit={(e) => {
				e.preventDefault();
				desk.connectFor(text.trim());
			}}
		>
			{!again && <p>{t.desk.willAsk}</p>}
			<TextField label={t.desk.reason} note={t.desk.reasonNote} value={text} set={set} spellCheck autoFocus={!again} />
			<Button type="submit" look="main">
				{again ? t.desk.askAgain : t.desk.ask}
			</Button>
		</form>
	);
}

function Password({ desk, wrong }: { desk: Desk; wrong: boolean }): ReactElement {
	const t = useText();
	const [text, setText] = useState("");
	return (
		<form className="desk-reason" onSubmit={(e) => (e.preventDefault(), desk.logIn(text))}>
			{wrong && <Note tone="bad">{t.hosts.wrongPassword}</Note>}
			<TextField label={t.hosts.password} note={t.hosts.passwordNote} type="password" maxLength={64} value={text} set={setText} required autoFocus />
			<Button type="submit" look="main">
				{t.gate.enter}
			</Button>
		</form>
	);
}

/** What happened, in one sentence; none where there is nothing to say but that the connection was lost. */
function what(p: Problem, t: Text): string {
	return p.said?.code === "connection-lost" ? "" : errorLine({ ...p, message: bare(p.message) }, t);
}

/** What a device gave as the reason of a session's end, without what the node puts before it. */
const bare = (message: string): string => message.replace(/^the session was ended: /, "");

/** Why there is no session, and what to do. */
function Why({ problem: p }: { problem: Problem }): ReactElement {
	const tone = saidOf(p.said, useText()) === undefined ? "bad" : "warn";
	return <Wrong problem={{ ...p, message: bare(p.message) }} tone={tone} />;
}

function Say({ children, small }: { children: ReactNode; small?: boolean }): ReactElement {
	return (
		<div className={`desk-over ${small ? "small-note" : ""}`} role="status">
			{typeof children === "string" ? <div>{children}</div> : children}
		</div>
	);
}
