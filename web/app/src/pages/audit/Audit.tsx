import { type ReactElement, useCallback, useDeferredValue, useEffect, useMemo, useState } from "react";
import { api } from "../../api/clients";
import { auditShown, useAudit, useWhoami } from "../../api/queries";
import { AuditAct, type AuditRecord, type AuditValue, type VerifyAuditResponse } from "../../gen/audit_pb";
import { useAct } from "../../lib/act";
import { csvOf } from "../../lib/csv";
import { useCustomer } from "../../lib/customer";
import { download } from "../../lib/download";
import { Haystack } from "../../lib/filter";
import { manages } from "../../lib/manages";
import { useNarrow } from "../../lib/narrow";
import { go, href, useRoute } from "../../lib/router";
import { recordingOf, withoutMark } from "../../lib/sessions";
import { useSettled } from "../../lib/settled";
import { useLanguage } from "../../lib/settings";
import { dayAndMinute, whenMs } from "../../lib/time";
import { changeOf, valueSaid, valueWord } from "../../lib/values";
import type { Text } from "../../text";
import { actTone, actWord, hex, partyName, targetName } from "../../ui/AuditLines";
import { Dialog } from "../../ui/Dialog";
import { Await, Badge, Button, Empty, Fault, Name, Note, PageHead, Search } from "../../ui/parts";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { Filters } from "./Filters";
import { page } from "./page";
import { useText } from "./text";

interface Row {
	id: string;
	record: AuditRecord;
	who: string;
	target: string;
	what: string;
}

/** A record's values and its reason. What was noted comes first, since a long line is clipped. */
function detailOf({ act, before, after, reason }: AuditRecord, t: Text): string {
	const values = after.map((v) => withoutMark(v, t.common));
	const noted = act === AuditAct.SESSION_NOTED ? values.find((v) => v.name === "cause") : undefined;
	return [noted?.value, reason, changeOf(before, values.filter((v) => v !== noted), t)].filter(Boolean).join(" · ");
}

export default function Audit(): ReactElement {
	const t = useText();
	if (manages(useWhoami().data)) {
		return <Log />;
	}
	return (
		<div className="page">
			<PageHead title={t.audit.title} sub={t.audit.sub} />
			<section className="card">
				<Empty icon={page.icon} title={t.audit.adminsOnly}>
					{t.audit.adminsOnlyHint}
				</Empty>
			</section>
		</div>
	);
}

function Log(): ReactElement {
	const t = useText();
	const route = useRoute();
	const language = useLanguage();
	const narrow = useNarrow();
	const admin = useWhoami().data?.admin;
	const customer = useCustomer();
	const [narrowed, setNarrowed] = useState({ person: "", machine: "" });
	const audit = useAudit({ customer, ...narrowed });
	const [filter, setFilter] = useState("");
	const [act, setAct] = useState(0);
	const [shown, setShown] = useState<Row>();
	const wanted = useDeferredValue(filter);
	// The page holds only the newest records, so the node searches the older ones.
	const search = useSettled(filter).split(/\s+/).filter((word) => !word.startsWith("-")).join(" ").trim();
	const newest = audit.data?.records;
	const found = useAudit({ customer, ...narrowed, search, enabled: search !== "" && newest?.length === auditShown });
	const older = found.data?.records;
	const words = useMemo(
		() => new Haystack<Row>((r) => [actWord(r.record, t), r.who, r.target, r.what, ...[...r.record.before, ...r.record.after].map((v) => v.value)].join("\n")),
		[t],
	);
	const all = useMemo(
		() =>
			[...(older ?? []).filter((r) => r.sequence < (newest?.[0]?.sequence ?? 0n)), ...(newest ?? [])]
				.map((record) => ({
					id: String(record.sequence),
					record,
					who: record.actors.map(partyName).filter(Boolean).join(", "),
					target: targetName(record.target, t),
					what: detailOf(record, t),
				}))
				.reverse(),
		[newest, older, t],
	);
	const keep = useMemo(() => {
		const match = words.matcher(wanted);
		return (r: Row): boolean => (act === 0 || r.record.act === act) && match(r);
	}, [words, act, wanted]);
	const empty = all.length === 0 && customer + narrowed.person + narrowed.machine === "";
	const columns = useMemo(
		(): Column<Row>[] => [
			{
				id: "n",
				header: "#",
				value: (r) => Number(r.record.sequence),
				right: true,
				cell: (r) => (
					<a
						href={`#/audit/${r.id}`}
						aria-label={t.audit.record(Number(r.record.sequence))}
						onClick={(e) => (e.preventDefault(), setShown(r))}
					>
						{r.id}
					</a>
				),
			},
			{
				id: "when",
				header: t.audit.when,
				value: (r) => Number(r.record.time),
				cell: (r) => (
					<span className={narrow === "s" ? "small" : "nowrap"} title={whenMs(Number(r.record.time), language)}>
						{dayAndMinute(Number(r.record.time), language)}
					</span>
				),
			},
			{
				id: "act",
				header: t.audit.act,
				value: (r) => actWord(r.record, t),
				cell: (r) =>
					narrow === "s" ? (
						<>
							<Badge tone={actTone(r.record.act)}>{actWord(r.record, t)}</Badge>
							<div className="small below">
								<Name>{[r.target, r.who && t.audit.byWhom(r.who)].filter(Boolean).join(" ")}</Name>
							</div>
						</>
					) : (
						<Badge tone={actTone(r.record.act)}>{actWord(r.record, t)}</Badge>
					),
			},
			{
				id: "who",
				header: t.audit.actor,
				value: (r) => r.who,
				hide: "s",
				cell: (r) => <Name>{r.who}</Name>,
			},
			{
				id: "target",
				header: t.audit.target,
				value: (r) => r.target,
				hide: "s",
				cell: (r) => <Name>{r.target}</Name>,
			},
			{ id: "what", header: t.audit.detail, hide: "m", cell: (r) => <Name>{r.what}</Name> },
		],
		[t, language, narrow],
	);
	const listed = all.filter(keep);
	const save = (): void => {
		const headings = ["#", t.audit.when, t.audit.act, t.audit.actor, t.audit.target, t.common.reason, t.audit.detail];
		const lines = listed.map(({ id, record: r, who, target }) => [id, new Date(Number(r.time)).toISOString(), actWord(r, t), who, target, r.reason, changeOf(r.before, r.after, t)]);
		download("audit.csv", csvOf([headings, ...lines]));
	};
	const actions = (
		<>
			<Button icon="save" disabled={listed.length === 0} onClick={save}>
				{t.audit.export(listed.length)}
			</Button>
			{admin && <Verify now={route.query.has("verify")} />}
		</>
	);
	return (
		<div className="page tall">
			<PageHead title={t.audit.title} sub={admin ? t.audit.sub : t.audit.excerpt} actions={actions} />
			<div className="bar">
				<Search value={filter} set={setFilter} label={t.audit.filter} />
				<select
					className="input act-choice"
					aria-label={t.audit.act}
					value={act}
					onChange={(e) => setAct(Number(e.target.value))}
				>
					<option value={0}>{t.audit.allActs}</option>
					{t.audit.acts.map((word, i) => i > 0 && <option key={word} value={i}>{word}</option>)}
				</select>
				<Filters value={narrowed} set={setNarrowed} />
			</div>
			<section className="card fill">
				<Await query={audit} of="controllers">
					{() => (
						<VirtualTable
							rows={all}
							keep={keep}
							columns={columns}
							label={t.audit.table}
							narrow={narrow}
							sorted={{ id: "n", desc: true }}
							empty={
								<Empty icon={page.icon} title={empty ? t.audit.empty : t.common.noMatch}>
									{empty ? t.audit.emptyHint : t.common.noMatchHint}
								</Empty>
							}
						/>
					)}
				</Await>
				{found.error !== null && <Fault error={found.error} />}
				{all.length >= auditShown && search === "" && <footer className="pad dim small">{t.audit.newest(auditShown)}</footer>}
				{Number(audit.data?.hashesOnly) > 0 && <footer className="pad dim small">{t.audit.hashesOnly(Number(audit.data?.hashesOnly))}</footer>}
			</section>
			{shown && <Record row={shown} close={() => setShown(undefined)} />}
		</div>
	);
}

function Record({ row: { record: r, who, target }, close }: { row: Row; close: () => void }): ReactElement {
	const t = useText();
	const language = useLanguage();
	const recording = recordingOf(r);
	const values = (vs: AuditValue[]): ReactElement => (
		<dl className="facts">
			{vs.map((v) => (
				<div key={v.name} className="pair">
					<dt>{valueWord(v.name, t)}</dt>
					<dd>
						<bdi>{valueSaid(v, t)}</bdi>
					</dd>
				</div>
			))}
		</dl>
	);
	return (
		<Dialog open close={close} title={`${t.audit.record(Number(r.sequence))}: ${actWord(r, t)}`}>
			<dl className="facts">
				<dt>{t.audit.when}</dt>
				<dd>{whenMs(Number(r.time), language)}</dd>
				<dt>{t.audit.actor}</dt>
				<dd>
					<bdi>{who}</bdi>
				</dd>
				<dt>{t.audit.target}</dt>
				<dd>
					<bdi>{target}</bdi>
				</dd>
				{r.reason !== "" && (
					<>
						<dt>{t.common.reason}</dt>
						<dd>
							<bdi>{r.reason}</bdi>
						</dd>
					</>
				)}
			</dl>
			{recording !== undefined && <a href={href("recordings", recording)}>{t.common.playRecording}</a>}
			{r.missing > 0n && <Note tone="warn">{t.audit.missing(Number(r.missing))}</Note>}
			{r.before.length > 0 && (
				<>
					<h3>{t.audit.before}</h3>
					{values(r.before)}
				</>
			)}
			{r.after.length > 0 && (
				<>
					<h3>{t.audit.after}</h3>
					{values(r.after)}
				</>
			)}
		</Dialog>
	);
}

function Verify({ now }: { now: boolean }): ReactElement {
	const t = useText();
	const { busy, error, run, forget } = useAct();
	const [found, setFound] = useState<VerifyAuditResponse>();
	const verify = useCallback(() => run(async () => setFound(await api.audit.verify({}))), [run]);
	useEffect(() => {
		if (now) {
			go("#/audit");
			void verify();
		}
	}, [now, verify]);
	return (
		<>
			<Button icon="check" disabled={busy} onClick={() => void verify()}>
				{busy ? t.audit.verifying : t.audit.verify}
			</Button>
			<Dialog open={found !== undefined || error !== null} close={() => (setFound(undefined), forget())} title={t.audit.verify}>
				{error !== null && <Fault error={error} />}
				{found && (
					<>
						{found.findings.length === 0 ? (
							<Note tone="ok">{t.audit.verified(Number(found.size), found.controller)}</Note>
						) : (
							<>
								<Note tone="bad">{t.audit.findings(found.findings.length)}</Note>
								<ul className="stack">
									{found.findings.map((f) => (
										<li key={`${f.first}-${f.text}`}>
											<strong className="num">
												{String(f.first)}–{String(f.last)}
											</strong>{" "}
											<bdi>{f.text}</bdi>
										</li>
									))}
								</ul>
							</>
						)}
						<p>{t.audit.compared(found.checkpoints, found.devices, Number(found.notes))}</p>
						<dl className="facts">
							<dt>{t.audit.root}</dt>
							<dd className="mono small">{hex(found.root)}</dd>
						</dl>
					</>
				)}
			</Dialog>
		</>
	);
}
