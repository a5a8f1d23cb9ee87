import type { ReactElement } from "react";
import { useAgentless, useDeviceSetSources } from "../../api/agentless";
import { useListedOf } from "../../api/ofCustomer";
import { useAudit, usePending, useStatus, useWhoami } from "../../api/queries";
import type { StatusResponse } from "../../gen/local_pb";
import { belongsTo, useCustomer } from "../../lib/customer";
import { manages } from "../../lib/manages";
import { href, hrefWith } from "../../lib/router";
import { openTerminal } from "../../term/tabs";
import { roleWord } from "../../text";
import { problemWords } from "../../text/problem";
import { AuditLines } from "../../ui/AuditLines";
import { Icon, type IconName } from "../../ui/Icon";
import { Await, Badge, Card, Name } from "../../ui/parts";
import { TicketsCard } from "../../work/cards";
import { partJobs } from "../../work/jobs";
import { useJobsToAttend, useProposals } from "../../work/queries";
import { WorkTiles } from "../../work/Tiles";
import { isWrong } from "./findings";
import { Groups } from "./Groups";
import { Headline } from "./Headline";
import { FailedChecks, MeshLine } from "./MeshHealth";
import { Mine } from "./Mine";
import { Rankings } from "./Rankings";
import { useText } from "./text";

export default function Overview(): ReactElement {
	const query = useStatus();
	const Page = useWhoami().data?.technician === "" ? OfMember : OfTechnician;
	return <Await query={query}>{(status) => <Page status={status} at={query.dataUpdatedAt} />}</Await>;
}

/** The day's work first, and then how the fleet is doing. */
function OfTechnician({ status, at }: { status: StatusResponse; at: number }): ReactElement {
	const admin = useWhoami().data?.admin;
	const customer = useCustomer();
	return (
		<div className="page">
			<Headline status={status} at={at} customer={customer}>
				<WorkTiles scope={{ customer }} />
				<MeshLine status={status} />
			</Headline>
			<div className="cards top-aligned">
				<TicketsCard scope={{ customer }} />
				<Groups by={customer === "" ? "customer" : "site"} />
			</div>
			<Rankings />
			<div className="cards top-aligned">
				<div className="stack">
					{!admin && <Mine />}
					<Next status={status} />
					<FailedChecks />
				</div>
				<div className="stack">
					{customer === "" && <Groups by="site" />}
					{admin && customer === "" && <Lately />}
				</div>
			</div>
		</div>
	);
}

/** A machine without a technician knows only its own connections. */
function OfMember({ status, at }: { status: StatusResponse; at: number }): ReactElement {
	return (
		<div className="page">
			<Headline status={status} at={at} customer="">
				<MeshLine status={status} />
			</Headline>
			<div className="cards top-aligned">
				<ThisNode status={status} />
				<FailedChecks />
			</div>
		</div>
	);
}

function Lately(): ReactElement {
	const t = useText();
	return (
		<Card title={t.overview.recent} actions={<a href={href("audit")}>{t.overview.allAudit}</a>} flush>
			<Await query={useAudit({ limit: 7 })} of="controllers">{(a) => <AuditLines records={a.records.toReversed()} />}</Await>
		</Card>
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
	const pending = usePending().data?.filter((c) => belongsTo(customer, c.customer)).length ?? 0;
	const { unapproved } = partJobs(useJobsToAttend({ customer }).data ?? { jobs: [], results: [] }, false);
	const proposed = useProposals({ customer }).data?.filter((p) => p.author !== who?.technician).length ?? 0;
	const devices = useListedOf(customer);
	const agentless = useAgentless().data;
	const sources = useDeviceSetSources().data;
	const todos: Todo[] = [];
	if (pending > 0 && manages(who)) {
		const [title, hint] = [t.overview.approveThem(pending), t.overview.approveHint];
		todos.push({ key: "approve", icon: "check", to: href("invites"), title, hint });
	}
	if (unapproved.length > 0 && who?.admin) {
		todos.push({ key: "jobs", icon: "jobs", to: hrefWith("jobs", { view: "unapproved" }), title: t.overview.approveJobs(unapproved.length), hint: t.overview.approveJobsHint });
	}
	if (proposed > 0) {
		todos.push({ key: "proposals", icon: "jobs", to: href("jobs"), title: t.overview.decideProposals(proposed), hint: t.overview.decideProposalsHint });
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
