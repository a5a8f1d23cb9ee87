import { Tabs } from "radix-ui";
import { type ReactElement, type ReactNode, useEffect, useState } from "react";
import { isAgentless, listedOf, unconfirmed } from "../../agentless/model";
import { useAgentless } from "../../api/agentless";
import { api } from "../../api/clients";
import { problemOf } from "../../api/fault";
import { useDescription } from "../../api/fleet";
import { useDevices, useMine, usePeers, useWhoami, useWindows } from "../../api/queries";
import { prepareWorker } from "../../desk/spare";
import { Revoke } from "../../device/Revoke";
import { FilePanel } from "../../files/Panel";
import { OpenPage } from "../../forward/OpenPage";
import { RdpButton } from "../../forward/RdpButton";
import type { Device as DeviceRow, Path } from "../../gen/local_pb";
import Act, { Menu } from "../../jobs/Act";
import { useAct } from "../../lib/act";
import { later } from "../../lib/later";
import { managesDevice } from "../../lib/manages";
import { deviceOf } from "../../lib/named";
import { go, href, hrefWith } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { needsRenewal, stateOf, stateWord, toneOf } from "../../lib/state";
import { bytes, dayOf, millis, whenMs } from "../../lib/time";
import { allows } from "../../site/model";
import { Rescue } from "../../term/Rescue";
import { addTab, openTerminal } from "../../term/tabs";
import { roleWord } from "../../text";
import { useJoiningText } from "../../text/joining";
import { inWords } from "../../text/said";
import { word } from "../../text/word";
import { ActiveSessions } from "../../ui/ActiveSessions";
import { Answer } from "../../ui/Answer";
import { CustomerLink } from "../../ui/CustomerLink";
import { EditDevices } from "../../ui/EditDevices";
import { Await, Badge, Button, Card, Copy, Dot, Empty, Fault, Name, Note, PageHead, Time } from "../../ui/parts";
import { PathBadge } from "../../ui/Path";
import { SiteLink } from "../../ui/SiteLink";
import { TabList } from "../../ui/TabList";
import { UserField } from "../../ui/UserField";
import { Waiting } from "../../ui/Waiting";
import { Desktop } from "../devices/page";
import { Changes } from "./Changes";
import { ClientTunnel } from "./ClientTunnel";
import { Expired } from "./Expired";
import { Health } from "./Health";
import { History } from "./History";
import { InRegister } from "./InRegister";
import { InventoryView } from "./InventoryView";
import { Live } from "./Live";
import { NoAccess } from "./NoAccess";
import { Reported } from "./Reported";
import { RunsOn } from "./RunsOn";
import { useText } from "./text";

const Agentless = later(() => import("./agentless/Agentless"), Waiting);

const tabs = ["facts", "sessions", "files"];

/** Addresses of what is part of another tab. */
const partOf: Record<string, string> = { path: "facts", terminal: "sessions" };

/** The tabs with what a machine reports. A private one has no series and no events. */
function monitoringTabs(d: DeviceRow, technician: boolean, hasVerbs: boolean): ("health" | "charts" | "live" | "inventory" | "changes")[] {
	if (!technician || d.revoked || d.role === "client") {
		return [];
	}
	if (d.ownership === "byod" || stateOf(d) === "no-access") {
		return ["health"];
	}
	// The live view comes from the machine itself, which monitoring alone does not connect to.
	return d.monitored && !hasVerbs ? ["health", "charts", "inventory", "changes"] : ["health", "charts", "live", "inventory", "changes"];
}

export default function Device({ args }: { args: string[] }): ReactElement {
	const t = useText();
	const agentless = useAgentless();
	const technician = useWhoami().data?.technician;
	const notFound = (
		<Empty icon="devices" title={t.device.notFound} action={<a href={href("devices")}>{t.device.allDevices}</a>}>
			{t.device.notFoundHint}
		</Empty>
	);
	return (
		<Await query={useDevices()}>
			{(members) => {
				const device = deviceOf([...members, ...(agentless.data ?? [])], args[0]);
				if (device === undefined) {
					return technician ? <Described word={args[0] ?? ""} wanted={args[1]} notFound={<Answer of={agentless}>{() => notFound}</Answer>} /> : notFound;
				}
				return isAgentless(device) ? <Agentless device={device} wanted={args[1]} /> : <Page device={device} wanted={args[1]} />;
			}}
		</Await>
	);
}

/** A device of a device set is in no list that the page holds. The source itself, which has alerts too, is on the page of sources. */
function Described({ word, wanted, notFound }: { word: string; wanted: string | undefined; notFound: ReactNode }): ReactNode {
	const description = useDescription(word);
	const { data, error } = description;
	const record = data?.hit?.record;
	const source = data?.isSource ? record?.name : undefined;
	useEffect(() => void (source && location.replace(hrefWith("sources", { q: source }))), [source]);
	if ((error !== undefined && problemOf(error).kind === "not found") || (record && !isAgentless(record))) {
		return notFound;
	}
	if (record === undefined || source !== undefined) {
		return <Answer of={description}>{() => null}</Answer>;
	}
	return <Agentless device={error === undefined ? listedOf(record) : unconfirmed(listedOf(record))} named={word} wanted={wanted} />;
}

function Page({ device: d, wanted }: { device: DeviceRow; wanted: string | undefined }): ReactElement {
	const t = useText();
	const who = useWhoami().data;
	const [revoking, setRevoking] = useState(false);
	const [editing, setEditing] = useState(false);
	const [browsing, setBrowsing] = useState(false);
	const self = d.id === who?.node;
	const client = d.role === "client";
	const remote = !self && !client;
	const works = who?.technician !== "";
	const places = useMine().data?.places;
	const mineKnown = places !== undefined;
	const mine = places?.find((p) => p.device === d.id);
	const may = (...verbs: string[]): boolean => allows(mine?.verbs, ...verbs);
	const [shell, screen] = [may("shell"), may("view", "control")];
	const monitoring = monitoringTabs(d, works, mine !== undefined);
	const tab = [...monitoring, ...(client ? ["facts"] : tabs)].find((name) => name === word(partOf, wanted ?? "")) ?? monitoring[0] ?? "facts";
	const windows = useWindows([d.id]);
	const state = stateOf(d);
	const near = works && remote && !d.revoked && d.online;
	useEffect(() => {
		if (near) {
			// One click away: it is there by then.
			void Desktop.ahead();
			prepareWorker();
		}
	}, [near]);
	return (
		<div className="page">
			<PageHead
				title={
					<span className="with-dot">
						<Dot tone={toneOf(d)} label={stateWord(d, t)} />
						<Name>{d.name}</Name>
					</span>
				}
				sub={
					<span className="bar">
						<a href={href("devices")}>{t.device.allDevices}</a>
						<Badge>{roleWord(d.role, t)}</Badge>
						{d.ownership === "byod" && <Badge tone="accent">{t.device.byod}</Badge>}
						{state !== "online" && <Badge tone={toneOf(d) === "bad" ? "bad" : ""}>{stateWord(d, t)}</Badge>}
						{d.tags.map((tag) => (
							<Badge key={tag}>{tag}</Badge>
						))}
						<CustomerLink label={d.customer} />
						<SiteLink site={d.site} customer={d.customer} />
					</span>
				}
				actions={
					works &&
					!d.revoked && (
						<>
							{remote && shell && d.ownership !== "byod" && (
								<Button look="main" icon="terminal" disabled={!d.online} onClick={() => openTerminal(d.id, d.name)}>
									{t.device.terminal}
								</Button>
							)}
							{remote && screen && (
								<Button icon="devices" disabled={!d.online} onClick={() => go(href("devices", d.id, "desktop"))}>
									{t.desk.title}
								</Button>
							)}
							{remote && may("forward") && d.ownership !== "byod" && (
								<Button icon="network" disabled={!d.online} onClick={() => setBrowsing(true)}>
									{t.webPage.open}
								</Button>
							)}
							{remote && windows && may("forward") && d.ownership !== "byod" && <RdpButton device={d} disabled={!d.online} />}
							{!client && d.ownership !== "byod" && <Act devices={[d.id]} />}
							{managesDevice(who, d) && (
								<Menu items={[{ label: t.edit.open, act: () => setEditing(true) }, ...(self ? [] : [{ label: t.device.revoke, act: () => setRevoking(true) }])]}>
									<Button icon="more" aria-label={t.device.more} />
								</Menu>
							)}
						</>
					)
				}
			/>
			{needsRenewal(d) && <Expired device={d} />}
			{remote && shell && !d.online && <Rescue device={d.id} open={(via) => openTerminal(d.id, d.name, { via })} />}
			{works && remote && !d.revoked && state !== "expired" && (d.ownership === "byod" || (mineKnown && !shell && !screen && !may("files", "forward", "run"))) && <NoAccess device={d} />}
			{d.unconfirmed && !d.revoked && !d.removed && <Unconfirmed />}
			{client && <Note>{t.clients.what}</Note>}
			{monitoring.length > 1 && <RunsOn member={d} />}
			{!d.revoked && <InRegister device={d.id} />}
			<Tabs.Root value={tab} onValueChange={(v) => go(href("devices", d.id, v))} className="stack">
				<TabList label={d.name} selected={tab}>
					{monitoring.map((name) => (
						<Tabs.Trigger key={name} value={name}>
							{name === "health" ? t.fleet.health : t[name].title}
						</Tabs.Trigger>
					))}
					<Tabs.Trigger value="facts">{t.device.facts}</Tabs.Trigger>
					{!client && <Tabs.Trigger value="sessions">{t.device.sessions}</Tabs.Trigger>}
					{remote && d.ownership !== "byod" && (may("files") || tab === "files") && <Tabs.Trigger value="files">{t.files.title}</Tabs.Trigger>}
				</TabList>
				<Tabs.Content value="health">
					<Health device={d} />
				</Tabs.Content>
				<Tabs.Content value="charts">
					<Reported id={d.id}>{(_, summary) => <History device={d} summary={summary} />}</Reported>
				</Tabs.Content>
				<Tabs.Content value="live">
					<Live device={d} />
				</Tabs.Content>
				<Tabs.Content value="inventory">
					<Reported id={d.id}>{(inventory, summary) => <InventoryView device={d.id} inventory={inventory} reported={Number(summary.reported)} />}</Reported>
				</Tabs.Content>
				<Tabs.Content value="changes">
					<Reported id={d.id}>{() => <Changes id={d.id} name={d.name} />}</Reported>
				</Tabs.Content>
				<Tabs.Content value="facts">
					<div className="cards top-aligned">
						<Facts device={d} />
						<Connection device={d} self={self} />
					</div>
				</Tabs.Content>
				<Tabs.Content value="files">
					<FilePanel device={d} />
				</Tabs.Content>
				<Tabs.Content value="sessions">
					<div className="stack">
						<DeviceSessions device={d} />
						{remote && shell && d.ownership !== "byod" && <TerminalAs device={d} />}
					</div>
				</Tabs.Content>
			</Tabs.Root>
			{browsing && <OpenPage device={d} close={() => setBrowsing(false)} />}
			{editing && <EditDevices devices={[d]} close={() => setEditing(false)} />}
			{revoking && <Revoke device={d} client={client} close={() => setRevoking(false)} />}
		</div>
	);
}

function Facts({ device: d }: { device: DeviceRow }): ReactElement {
	const t = useText();
	const language = useLanguage();
	const client = d.role === "client";
	const expires = Number(d.expires) * 1000;
	return (
		<Card>
			<dl className="facts">
				<dt>{t.device.id}</dt>
				<dd className="bar mono small">
					<span>{d.id}</span> <Copy text={d.id} />
				</dd>
				<dt>{t.device.addresses}</dt>
				<dd className="mono small">
					{d.addresses.map((a) => (
						<div key={a}>{a}</div>
					))}
				</dd>
				<dt>{t.common.system}</dt>
				<dd>
					<Name>{d.os || "–"}</Name>
				</dd>
				<dt>{t.common.site}</dt>
				<dd>{d.site === "" ? "–" : <SiteLink site={d.site} customer={d.customer} />}</dd>
				<dt>{t.common.customer}</dt>
				<dd>{d.customer === "" ? "–" : <CustomerLink label={d.customer} />}</dd>
				<dt>{t.device.ownership}</dt>
				<dd>{d.ownership === "byod" ? t.device.byod : t.device.managed}</dd>
				{d.owner !== "" && (
					<>
						<dt>{t.device.owner}</dt>
						<dd>
							<Name>{d.owner}</Name>
						</dd>
					</>
				)}
				<dt>{t.device.joined}</dt>
				<dd>{whenMs(Number(d.joined) * 1000, language)}</dd>
				<dt>{client || d.final ? t.invites.ends : t.device.expires}</dt>
				<dd>{expires <= 0 ? t.common.never : client || d.final ? whenMs(expires, language) : t.device[needsRenewal(d) ? "expiredOn" : "renews"](dayOf(expires, language))}</dd>
			</dl>
		</Card>
	);
}

function Connection({ device: d, self }: { device: DeviceRow; self: boolean }): ReactElement {
	const t = useText();
	const peer = usePeers().data?.find((p) => p.id === d.id);
	const path = peer?.path ?? d.path;
	if (self) {
		return <Note>{t.device.self}</Note>;
	}
	if (d.role === "client") {
		return (
			<div className="stack">
				<ClientTunnel id={d.id} />
				<Ping device={d} />
			</div>
		);
	}
	if (stateOf(d) === "no-access" || (d.monitored && peer === undefined)) {
		return <Note>{t.device.notConnected}</Note>;
	}
	return (
		<div className="stack">
			<Card>
				<dl className="facts">
					<dt>{t.common.path}</dt>
					<dd>
						<PathBadge path={path} />
					</dd>
					{path?.reason && (
						<>
							<dt>{t.device.why}</dt>
							<dd>
								<bdi>{inWords(path.said, path.reason, t)}</bdi>
							</dd>
						</>
					)}
					<dt>{t.device.endpoint}</dt>
					<dd className="mono small">{path?.endpoint || "–"}</dd>
					<dt>{t.common.since}</dt>
					<dd>
						<Time ms={Number(path?.since ?? 0)} />
					</dd>
					{peer !== undefined && (
						<>
							<dt>{t.device.traffic}</dt>
							<dd className="num">
								{bytes(Number(peer.rxBytes), t.common.decimal)} {t.device.received} · {bytes(Number(peer.txBytes), t.common.decimal)} {t.device.sent}
							</dd>
						</>
					)}
				</dl>
			</Card>
			<Ping device={d} />
		</div>
	);
}

interface Pong {
	at: number;
	ok: boolean;
	rtt: number;
	path: Path | undefined;
}

function Ping({ device }: { device: DeviceRow }): ReactElement {
	const t = useText();
	const [pongs, setPongs] = useState<Pong[]>([]);
	const { busy, error, run } = useAct();
	const ping = async (): Promise<void> => {
		setPongs([]);
		for await (const p of api.node.ping({ device: device.id, count: 5 })) {
			setPongs((old) => [...old, { at: Date.now(), ok: p.ok, rtt: p.rttMs, path: p.path }]);
		}
	};
	const longest = Math.max(1, ...pongs.map((p) => p.rtt));
	return (
		<Card
			title={t.device.ping}
			actions={
				<Button slim icon="refresh" disabled={busy} onClick={() => void run(ping)}>
					{busy ? t.device.pinging : t.device.ping}
				</Button>
			}
		>
			{error !== null && <Fault error={error} />}
			{pongs.length === 0 && error === null && <span className="dim">–</span>}
			<ul className="pongs">
				{pongs.map((p) => (
					<li key={p.at}>
						<meter min={0} max={longest} value={p.ok ? p.rtt : 0} aria-label={t.device.rtt} />
						<span className="num">{p.ok ? millis(p.rtt, t.common.decimal) : t.device.noPong}</span>
						<PathBadge path={p.path && { ...p.path, rttMs: 0 }} />
					</li>
				))}
			</ul>
		</Card>
	);
}

function DeviceSessions({ device: d }: { device: DeviceRow }): ReactElement {
	const t = useText();
	const empty = (
		<Empty icon="sessions" title={t.device.noSessions}>
			{t.device.noSessionsHint}
		</Empty>
	);
	return <ActiveSessions device={d} empty={empty} />;
}

function TerminalAs({ device: d }: { device: DeviceRow }): ReactElement {
	const t = useText();
	const [user, setUser] = useState("");
	return (
		<Card title={t.device.terminalAs}>
			<form
				className="stack slim-form"
				onSubmit={(e) => {
					e.preventDefault();
					addTab(d.id, d.name, user.trim());
					go(href("terminal"));
				}}
			>
				<UserField device={d.id} verb="shell" user={user} set={setUser} />
				<Button type="submit" icon="terminal" disabled={!d.online}>
					{t.terminal.open}
				</Button>
			</form>
		</Card>
	);
}

function Unconfirmed(): ReactElement {
	const w = useJoiningText().joining;
	return (
		<Note tone="warn">
			{w.unconfirmed} <a href={href("invites")}>{w.toConfirm}</a>
		</Note>
	);
}
