import { Tabs } from "radix-ui";
import { type ReactElement, useMemo } from "react";
import { useAudit, useSessions, useWhoami } from "../../api/queries";
import { titleOf } from "../../jobs/state";
import { useCustomer } from "../../lib/customer";
import { useNarrow } from "../../lib/narrow";
import { go, href, useRoute } from "../../lib/router";
import { type Past, pastSessions } from "../../lib/sessions";
import { lasted } from "../../lib/time";
import { useJobText } from "../../text/jobs";
import { rightWord } from "../../text/rights";
import { ActiveSessions } from "../../ui/ActiveSessions";
import { partyName } from "../../ui/AuditLines";
import { Await, Badge, Button, Empty, Name, PageHead, Time } from "../../ui/parts";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { Everywhere } from "./Everywhere";
import { useText } from "./text";

export default function Sessions(): ReactElement {
	const t = useText();
	const admin = useWhoami().data?.admin ?? false;
	const works = Boolean(useWhoami().data?.technician);
	// The log is the admins' to read.
	const wanted = useRoute().args[0];
	const tab = admin && wanted === "history" ? "history" : works && wanted === "all" ? "all" : "live";
	return (
		<div className={`page ${tab === "history" ? "tall" : ""}`}>
			<PageHead title={t.sessions.title} />
			<Tabs.Root value={tab} onValueChange={(v) => go(`#/sessions/${v}`)} className="stack grow-col">
				<Tabs.List className="tabs" aria-label={t.sessions.title}>
					<Tabs.Trigger value="live">{t.sessions.live}</Tabs.Trigger>
					{works && <Tabs.Trigger value="all">{t.sessions.everywhere}</Tabs.Trigger>}
					{admin && <Tabs.Trigger value="history">{t.sessions.history}</Tabs.Trigger>}
				</Tabs.List>
				<Tabs.Content value="live">
					<Live />
				</Tabs.Content>
				<Tabs.Content value="all">
					<Everywhere />
				</Tabs.Content>
				<Tabs.Content value="history" className="grow-col">
					<History />
				</Tabs.Content>
			</Tabs.Root>
		</div>
	);
}

function Live(): ReactElement {
	const t = useText();
	const works = useWhoami().data?.technician !== "";
	const open = (
		<Button icon="terminal" onClick={() => go("#/terminal")}>
			{t.terminal.new}
		</Button>
	);
	const empty = (
		<Empty icon="sessions" title={t.sessions.empty} action={works && open}>
			{t.sessions.emptyHint}
		</Empty>
	);
	return <ActiveSessions empty={empty} />;
}

function History(): ReactElement {
	const t = useText();
	const audit = useAudit({ customer: useCustomer() });
	const narrow = useNarrow();
	const rows = useMemo(() => pastSessions(audit.data?.records ?? []), [audit.data]);
	const live = useSessions().data;
	const admin = useWhoami().data?.admin;
	const columns = useMemo((): Column<Past>[] => {
		const who = (r: Past): string => r.first.actors.map(partyName).join(", ");
		const device = (r: Past): string => partyName(r.first.target);
		const ending = ({ endedBy: by, cause }: Past): string => (by ? [t.sessions.endedBy(by.actors.map(partyName).join(", ")), by.reason].filter(Boolean).join(": ") : cause);
		const running = new Set(live?.map((s) => s.id));
		return [
			{
				id: "when",
				header: t.sessions.when,
				value: (r) => Number(r.first.time),
				cell: (r) =>
					r.recording === undefined ? (
						<Time ms={Number(r.first.time)} />
					) : (
						<span className="bar">
							<Time ms={Number(r.first.time)} />
							{admin ? (
								<a className="btn slim" href={href("recordings", r.recording)} title={t.common.playRecording}>
									{t.sessions.play}
								</a>
							) : (
								<Badge>{t.common.recorded}</Badge>
							)}
						</span>
					),
			},
			{
				id: "device",
				header: t.sessions.device,
				value: device,
				cell: (r) => (
					<>
						<Name>{device(r)}</Name>
						{narrow === "s" && (
							<div className="small below">
								<Name>{t.audit.byWhom(who(r))}</Name>
							</div>
						)}
					</>
				),
			},
			{ id: "who", header: t.sessions.technician, value: who, hide: "s", cell: (r) => <Name>{who(r)}</Name> },
			{ id: "verb", header: t.sessions.verb, value: (r) => r.verb, hide: "s", cell: (r) => <Badge>{rightWord(r.verb, t) || "–"}</Badge> },
			{ id: "user", header: t.sessions.user, value: (r) => r.user, hide: "m", cell: (r) => <Name>{r.user || "–"}</Name> },
			{
				id: "lasted",
				header: t.sessions.lasted,
				value: (r) => (r.last === undefined ? -1 : Number(r.last.time - r.first.time)),
				cell: (r) =>
					r.refused ? (
						<Badge tone="bad">{t.sessions.refused}</Badge>
					) : r.last !== undefined ? (
						<span className="num">{lasted(Number(r.last.time - r.first.time))}</span>
					) : running.has(r.id) ? (
						<Badge tone="ok">{t.sessions.runs}</Badge>
					) : (
						"–"
					),
			},
			{ id: "more", header: t.audit.detail, hide: "m", cell: (r) => <Detail reason={r.first.reason} ending={ending(r)} /> },
		];
	}, [t, narrow, live, admin]);
	return (
		<section className="card fill tall-list">
			<Await query={audit} of="controllers">
				{() => (
					<VirtualTable
						rows={rows}
						columns={columns}
						label={t.sessions.history}
						narrow={narrow}
						linkless
						sorted={{ id: "when", desc: true }}
						empty={
							<Empty icon="sessions" title={t.sessions.noHistory}>
								{t.sessions.noHistoryHint}
							</Empty>
						}
					/>
				)}
			</Await>
		</section>
	);
}

/** How a device's record names the job that it has run. */
const jobInReason = /job (\w+) \(work \w+\): (.*)$/s;

/** Why a session was opened and how it ended. A job's run leads to the job. */
function Detail({ reason, ending }: { reason: string; ending: string }): ReactElement {
	const w = useJobText();
	const [, id, summary = ""] = jobInReason.exec(reason) ?? [];
	const text = <Name>{[reason.replace(jobInReason, () => titleOf({ summary }, w)), ending].filter(Boolean).join(" · ")}</Name>;
	return id === undefined ? text : <a href={href("jobs", id)}>{text}</a>;
}
