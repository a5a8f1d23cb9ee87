import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { countStates, devicesOf, isAgentless, deviceSetClasses, type PolledState, polledStates } from "../../agentless/model";
import { NoReceivers } from "../../alerts/Receivers";
import { isChecked } from "../../alerts/state";
import { useAgentless, useDeviceSetSources } from "../../api/agentless";
import { useIsTechnician } from "../../api/fleet";
import { useAlertsOf, useCoverageOf, useListedOf, useDeviceSetSourcesOf, useSessionsOf } from "../../api/ofCustomer";
import { useAudit, usePeers, usePending, useStatus, useWhoami } from "../../api/queries";
import type { StatusResponse } from "../../gen/local_pb";
import { belongsTo, useCustomer } from "../../lib/customer";
import { manages } from "../../lib/manages";
import { outageIn } from "../../lib/outage";
import { useTitle } from "../../lib/page";
import { href, hrefWith } from "../../lib/router";
import { openTerminal } from "../../term/tabs";
import { roleWord } from "../../text";
import { problemWords } from "../../text/problem";
import { useSentences } from "../../text/sentences";
import { AuditLines } from "../../ui/AuditLines";
import { Icon, type IconName } from "../../ui/Icon";
import { Await, Badge, Card, Dot, Name, Note } from "../../ui/parts";
import { isDirect, isThroughMember } from "../../ui/Path";
import { Tile } from "../../ui/Tile";
import { page as alertsPage } from "../alerts/page";
import { isWrong } from "./findings";
import { Groups } from "./Groups";
import { Headline } from "./Headline";
import { Mine } from "./Mine";
import { careService } from "./queries";
import { Rankings } from "./Rankings";
import { useText } from "./text";

export function Overview(): ReactElement {
	const query = useStatus();
	return <Await query={query}>{(status) => <Loaded status={status} at={query.dataUpdatedAt} />}</Await>;
}

function Loaded({ status, at }: { status: StatusResponse; at: number }): ReactElement {
	const who = useWhoami().data;
	const works = who?.technician !== "";
	const customer = useCustomer();
	return (
		<div className="page">
			<Headline status={status} at={at} customer={customer} />
			<NoReceivers />
			<Tiles status={status} />
			{works && (
				<>
					<div className="cards">
						<Groups by="site" />
						{customer === "" && <Groups by="customer" />}
					</div>
					<Rankings />
				</>
			)}
			<div className="halves">
				<div>
					{works && !who?.admin && <Mine />}
					<Next status={status} />
					{who?.admin && customer === "" && <Lately />}
				</div>
				<div>
					<ThisNode status={status} />
					<Checks />
				</div>
			</div>
		</div>
	);
}

function Lately(): ReactElement {
	const t = useText();
	return (
		<Card title={t.overview.recent} actions={<a href={href("audit")}>{t.overview.allAudit}</a>} flush>
			<Await query={useAudit()} of="controllers">{(a) => <AuditLines records={a.records.slice(-7).reverse()} />}</Await>
		</Card>
	);
}

const useWaiting = (customer: string): number => usePending().data?.filter((c) => belongsTo(customer, c.customer)).length ?? 0;

/** Counts this machine too, as the list of devices does. */
function Tiles({ status }: { status: StatusResponse }): ReactElement {
	const t = useText();
	const alertsTitle = useTitle(alertsPage);
	const approves = manages(useWhoami().data);
	const out = outageIn(status.problems) !== undefined;
	const customer = useCustomer();
	const pending = useWaiting(customer);
	const sessions = useSessionsOf(customer).length;
	const members = useListedOf(customer).filter((d) => !d.revoked && !isAgentless(d));
	const [online, total] = customer === "" ? [status.peersOnline + 1, status.peersTotal + 1] : [members.filter((d) => d.online).length, members.length];
	const allPeers = usePeers().data ?? [];
	const peers = customer === "" ? allPeers : members;
	const direct = peers.filter((p) => isDirect(p.path?.kind ?? "")).length;
	const through = peers.filter((p) => isThroughMember(p.path?.kind ?? "")).length;
	const technician = useIsTechnician();
	const alerts = useAlertsOf(customer);
	const readable = useCoverageOf(customer)?.readable;
	const checked = isChecked(alerts) && Boolean(readable);
	const up = status.controllers.filter((c) => c.reachable).length;
	return (
		<div className="tiles">
			<Tile
				to={href("devices")}
				what={t.overview.devicesUp}
				big={
					<>
						{online} <small>{t.overview.ofTotal(total)}</small>
					</>
				}
				more={`${t.overview.direct}: ${direct}${through > 0 ? ` · ${t.overview.viaMember(through)}` : ""}`}
			/>
			<AgentlessTiles />
			{technician && (
				<Tile
					to={href("alerts")}
					what={alertsTitle}
					big={alerts.data?.firing || (checked ? 0 : "–")}
					more={checked ? t.alerts.pendingCount(alerts.data?.pending ?? 0) : t.state[readable === 0 ? "no-access" : "not-asked"]}
				/>
			)}
			<Tile
				to={href("mesh")}
				what={t.overview.controllersUp}
				big={
					<>
						{up} <small>{t.overview.ofTotal(status.controllers.length)}</small>
					</>
				}
				more={<Name>{status.leader === "" ? t.overview.noLeader : t.overview.leads(status.leader)}</Name>}
			/>
			{approves && <Tile to={href("invites")} what={t.overview.waiting} big={out ? "–" : pending} call={pending > 0} />}
			<Tile to={href("sessions")} what={t.overview.sessions} big={sessions} />
		</div>
	);
}

/** Sensors and virtual machines have tiles of their own, so that they hide no switch that is down. */
function AgentlessTiles(): ReactElement {
	const t = useText();
	const customer = useCustomer();
	const single = countStates(useListedOf(customer).filter(isAgentless));
	const sources = useDeviceSetSourcesOf(customer);
	return (
		<>
			<StatesTile to={hrefWith("devices", { q: "agentless" })} what={t.agentless.up} count={(state) => single[state]} />
			{deviceSetClasses.map((name) => (
				<StatesTile key={name} to={hrefWith("devices", { class: name })} what={t.agentless.deviceSetUp[name]} count={(state) => devicesOf(sources.filter((s) => s.class === name), state)} />
			))}
		</>
	);
}

function StatesTile({ to, what, count }: { to: string; what: string; count: (state: PolledState) => number }): ReactElement | null {
	const t = useText();
	const all = polledStates.reduce((n, state) => n + count(state), 0);
	return all === 0 ? null : (
		<Tile
			{...{ to, what }}
			big={
				<>
					{count("unknown") === all ? "–" : count("online")} <small>{t.overview.ofTotal(all)}</small>
				</>
			}
			more={polledStates.flatMap((state) => (state !== "online" && count(state) > 0 ? `${count(state)} ${t.state[state]}` : [])).join(" · ")}
		/>
	);
}

interface Todo {
	key: string;
	icon: IconName;
	to: string;
	title: string;
	hint: string;
	click?: () => void;
}

/** Where advice is followed. */
const cures: Record<string, string> = {
	"one-controller": "#/invites?make=controller",
	"one-voter": "#/mesh",
	"one-admin": "#/invites?make=technician",
	"admin-on-controller": "#/invites?make=technician",
};

function useTodos(status: StatusResponse): Todo[] {
	const t = useText();
	const who = useWhoami().data;
	const customer = useCustomer();
	const pending = useWaiting(customer);
	const devices = useListedOf(customer);
	const agentless = useAgentless().data;
	const sources = useDeviceSetSources().data;
	const todos: Todo[] = [];
	if (pending > 0 && manages(who)) {
		const [title, hint] = [t.overview.approveThem(pending), t.overview.approveHint];
		todos.push({ key: "approve", icon: "check", to: href("invites"), title, hint });
	}
	const others = devices.filter((d) => d.id !== who?.node && d.role === "device" && !d.revoked);
	if (others.length === 0 && who?.technician !== "") {
		todos.push({
			key: "invite",
			icon: "invites",
			to: "#/invites?make",
			title: t.overview.inviteFirst,
			hint: t.overview.inviteHint,
		});
	}
	const first = others.find((d) => d.online);
	if (first !== undefined && who?.admin) {
		todos.push({
			key: "terminal",
			icon: "terminal",
			to: href("terminal"),
			title: t.overview.openTerminal,
			hint: t.overview.openHint(first.name),
			click: () => openTerminal(first.id, first.name),
		});
	}
	if (first !== undefined && who?.admin && agentless?.length === 0 && sources?.length === 0) {
		todos.push({ key: "source", icon: "gauge", to: href("sources"), title: t.agentless.begin, hint: t.agentless.beginHint });
	}
	for (const p of who?.admin ? status.problems.filter((x) => !isWrong(x)) : []) {
		const [title, hint = ""] = problemWords(p, t);
		todos.push({ key: `${p.code} ${p.target}`, icon: "mesh", to: cures[p.code] ?? href("devices"), title, hint });
	}
	return todos;
}

function Next({ status }: { status: StatusResponse }): ReactElement {
	const t = useText();
	const todos = useTodos(status);
	return (
		<Card title={t.overview.next} flush>
			{todos.length === 0 ? (
				<p className="pad dim">{t.overview.quiet}</p>
			) : (
				<ul className="todo">
					{todos.map((d) => (
						<li key={d.key}>
							<a href={d.to} onClick={d.click}>
								<span className="tag">
									<Icon name={d.icon} />
								</span>
								<div>
									<strong>{d.title}</strong>
									<div className="dim small">
										<bdi>{d.hint}</bdi>
									</div>
								</div>
								<Icon name="right" />
							</a>
						</li>
					))}
				</ul>
			)}
		</Card>
	);
}

function ThisNode({ status }: { status: StatusResponse }): ReactElement {
	const t = useText();
	const who = useWhoami().data;
	return (
		<Card title={t.overview.thisNode}>
			<dl className="facts">
				<dt>{t.common.name}</dt>
				<dd>
					<Name>{status.node?.name ?? ""}</Name>
				</dd>
				<dt>{t.common.role}</dt>
				<dd>
					<Badge>{roleWord(status.node?.role ?? "", t)}</Badge>
				</dd>
				<dt>{t.common.address}</dt>
				<dd className="mono small addresses">
					{status.node?.addresses.map((a) => (
						<div key={a}>{a}</div>
					))}
				</dd>
				<dt>{t.overview.revision}</dt>
				<dd className="num">{String(status.revision)}</dd>
				<dt>{t.overview.version}</dt>
				<dd>
					<Name>{who?.version ?? ""}</Name>
				</dd>
			</dl>
		</Card>
	);
}

/** Checks that an outage of the controllers makes fail. */
const told = new Set(["udp", "contact", "advice"]);

function Checks(): ReactElement {
	const t = useText();
	const problems = useStatus().data?.problems ?? [];
	const out = outageIn(problems) !== undefined;
	const inLanguage = useSentences();
	const checks = useQuery({
		queryKey: ["status", "checks"],
		queryFn: async ({ signal }) => (await careService.examine({}, { signal })).findings,
	});
	// Some checks repeat a problem, which has a code.
	const detailOf = (english: string): string => problems.flatMap((p) => (p.summary === english ? problemWords(p, t)[0] : []))[0] ?? inLanguage(english);
	return (
		<Card title={t.overview.checks}>
			<Await query={checks} rows={3}>
				{(findings) => {
					// Advice is no check: it is what stands above, or below the next steps.
					const well = findings.filter((f) => f.ok && f.check !== "advice").length;
					// What stands above already is not said twice, and is not well either.
					const bad = findings.filter((f) => !f.ok && !(out && told.has(f.check)));
					return bad.length === 0 ? (
						<span className="with-dot">
							<Dot tone="ok" />
							{!problems.some(isWrong) ? t.overview.allChecksOk(well) : t.overview.otherChecksOk(well)}
						</span>
					) : (
						<div className="stack">
							{bad.map((f) => (
								<Note key={f.check} tone="warn">
									<strong>{f.check}</strong>: <bdi>{detailOf(f.detail)}</bdi>
									{f.hint !== "" && (
										<div>
											{t.common.try} <code>{inLanguage(f.hint)}</code>
										</div>
									)}
								</Note>
							))}
						</div>
					);
				}}
			</Await>
		</Card>
	);
}
