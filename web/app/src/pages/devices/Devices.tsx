import { type ReactElement, useCallback, useMemo, useState } from "react";
import { iconOfClass, isAgentless, type Listed } from "../../agentless/model";
import { PolledBadge } from "../../agentless/parts";
import { firingByNode, toneOfSeverity } from "../../alerts/state";
import { useAgentless, useListed } from "../../api/agentless";
import { useAlerts } from "../../api/fleet";
import { useDevices, useShells, useWhoami } from "../../api/queries";
import { later } from "../../lib/later";
import { useNarrow } from "../../lib/narrow";
import { useTitle } from "../../lib/page";
import { go, href } from "../../lib/router";
import { stateOf, stateWord, toneOf } from "../../lib/state";
import { millis } from "../../lib/time";
import { openTerminal } from "../../term/tabs";
import { roleWord } from "../../text";
import { word } from "../../text/word";
import { Icon } from "../../ui/Icon";
import { Await, Badge, Button, Dot, Empty, Loading, Name, Note, PageHead } from "../../ui/parts";
import { PathBadge } from "../../ui/Path";
import { SiteLink } from "../../ui/SiteLink";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { Waiting } from "../../ui/Waiting";
import { page as alertsPage } from "../alerts/page";
import { useFilters } from "./address";
import { useMatches } from "./matches";
import { Remarks } from "./Remarks";
import { Saved } from "./Saved";
import { SearchBox } from "./SearchBox";
import { useText } from "./text";

const Chosen = later(() => import("./Chosen"), ({ failed }) => failed && <Waiting failed />);

export default function Devices(): ReactElement {
	return <Await query={useDevices()}>{() => <Table />}</Await>;
}

function Table(): ReactElement {
	const devices = useListed();
	const unlisted = useAgentless().error !== undefined;
	const t = useText();
	const narrow = useNarrow();
	const who = useWhoami().data;
	const [filters, setFilters] = useFilters();
	const { q = "", state = "all" } = filters;
	const search = (text: string): void => setFilters({ ...filters, q: text || undefined });
	const matches = useMatches(filters);
	const { keep } = matches;
	const members = useMemo(() => devices.filter((d) => !d.revoked), [devices]);
	const there = useMemo(() => new Set(members.map(stateOf)), [members]);
	const choices = (["all", "online", "offline", "no-access", "not-asked", "unknown"] as const).filter(
		(s) => s === "all" || s === "online" || s === "offline" || s === state || there.has(s),
	);
	const count = useMemo(() => members.filter(keep).length, [members, keep]);
	const shells = useShells();
	const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set());
	const choose = useCallback((id: string) => {
		setChosen((old) => {
			const next = new Set(old);
			return next.delete(id) ? next : next.add(id);
		});
	}, []);
	const columns = useColumns(who?.node ?? "", shells, who?.technician ? chosen : undefined, choose);
	return (
		<div className="page tall">
			<PageHead
				title={t.devices.title}
				sub={t.devices.shown(matches.open ? members.length : count, members.length)}
				actions={
					who?.technician !== "" && (
						<Button look="main" icon="plus" onClick={() => go("#/invites?make")}>
							{t.devices.invite}
						</Button>
					)
				}
			/>
			<div className="bar">
				<SearchBox value={q} set={search} />
				<div className="segments" role="group" aria-label={t.common.state}>
					{choices.map((s) => (
						<button key={s} type="button" aria-pressed={state === s} onClick={() => setFilters({ ...filters, state: s === "all" ? undefined : s })}>
							{s === "all" ? t.common.all : capital(t.state[s])}
						</button>
					))}
				</div>
			</div>
			{who?.technician !== "" && <Saved text={q} set={search} />}
			<Remarks filters={filters} set={setFilters} matches={matches} />
			{unlisted && <Note tone="warn">{t.agentless.unlisted}</Note>}
			{chosen.size > 0 && (
				<div className="bar chosen" role="status">
					<strong>{t.edit.selected(chosen.size)}</strong>
					<Chosen devices={members.filter((d) => chosen.has(d.id))} edited={() => setChosen(new Set())} />
					{count > chosen.size && (
						<Button slim onClick={() => setChosen(new Set(members.filter(keep).map((d) => d.id)))}>
							{t.edit.all(count)}
						</Button>
					)}
					<Button slim look="plain" onClick={() => setChosen(new Set())}>
						{t.edit.none}
					</Button>
				</div>
			)}
			<section className="card fill">
				<VirtualTable
					rows={members}
					keep={keep}
					columns={columns}
					label={t.devices.table}
					narrow={narrow}
					sorted={{ id: "name", desc: false }}
					empty={
						members.length === 0 ? (
							<Empty icon="devices" title={t.devices.empty}>
								{t.devices.emptyHint}
							</Empty>
						) : matches.open ? (
							matches.error === undefined && <Loading />
						) : (
							<Empty
								icon="search"
								title={t.common.noMatch}
								action={<Button onClick={() => setFilters({})}>{t.common.clear}</Button>}
							>
								{t.common.noMatchHint}
							</Empty>
						)
					}
				/>
			</section>
		</div>
	);
}

const capital = (s: string): string => s.charAt(0).toUpperCase() + s.slice(1);

function AlertsBadge({ count, severity }: { count: number; severity: string }): ReactElement {
	const label = `${useTitle(alertsPage)}: ${count}`;
	return (
		<span className="alerts-badge" role="img" aria-label={label} title={label}>
			<Badge tone={toneOfSeverity(severity)}>
				<Icon name="alerts" size={12} />
				{count}
			</Badge>
		</span>
	);
}

function useColumns(self: string, shells: ReadonlySet<string>, chosen: ReadonlySet<string> | undefined, choose: (id: string) => void): Column<Listed>[] {
	const t = useText();
	const alerts = useAlerts().data?.alerts;
	const badges = useMemo(() => new Map([...firingByNode(alerts ?? [])].map(([id, firing]) => [id, <AlertsBadge key={id} {...firing} />])), [alerts]);
	return useMemo(
		(): Column<Listed>[] => [
			{
				id: "name",
				header: t.common.name,
				value: (d) => d.name.toLowerCase(),
				width: "minmax(140px, 2.8fr)",
				cell: (d) => (
					<span className="with-dot">
						{chosen && (
							<input type="checkbox" className="choose" aria-label={t.edit.select(d.name)} checked={chosen.has(d.id)} onChange={() => choose(d.id)} />
						)}
						<Dot tone={toneOf(d)} label={stateWord(d, t)} />
						{d.agentless && (
							<span className="only-s dim">
								<Icon name={iconOfClass(d.agentless.class)} />
							</span>
						)}
						<a href={href("devices", d.id)} className="name" title={d.name}>
							<bdi>{d.name}</bdi>
						</a>
						{badges.get(d.id)}
						{d.id === self && <Badge tone="accent">{t.devices.thisOne}</Badge>}
					</span>
				),
			},
			{
				id: "role",
				header: t.common.role,
				value: (d) => d.role,
				width: "104px",
				hide: "s",
				cell: (d) => (
					<span className="class-mark dim">
						{d.agentless && <Icon name={iconOfClass(d.agentless.class)} />}
						{roleWord(d.role, t)}
					</span>
				),
			},
			{
				id: "path",
				header: t.common.path,
				value: (d) => d.path?.kind ?? "",
				width: "minmax(110px, 1.4fr)",
				cell: (d) =>
					isAgentless(d) ? (
						<PolledBadge state={d.state} />
					) : d.online && d.role === "client" ? (
						<Badge tone="ok">{t.sites.states.connected}</Badge>
					) : d.online || d.id === self ? (
						<PathBadge path={d.path?.rttMs ? { ...d.path, rttMs: 0 } : d.path} />
					) : (
						<Badge tone={toneOf(d) === "bad" ? "bad" : ""}>{stateWord(d, t)}</Badge>
					),
			},
			{
				id: "rtt",
				header: t.devices.rtt,
				value: (d) => d.path?.rttMs || 1e9,
				width: "88px",
				hide: "m",
				right: true,
				cell: (d) => millis(d.path?.rttMs ?? 0, t.common.decimal),
			},
			{
				id: "tags",
				header: t.common.tags,
				value: (d) => d.tags.join(" "),
				width: "minmax(112px, 1.3fr)",
				hide: "m",
				cell: (d) => (
					<span className="tags">
						{d.tags.map((tag) => (
							<Badge key={tag}>{tag}</Badge>
						))}
					</span>
				),
			},
			{
				id: "site",
				header: t.common.site,
				value: (d) => d.site,
				width: "minmax(70px, 1fr)",
				hide: "m",
				cell: (d) => <SiteLink site={d.site} />,
			},
			{
				id: "os",
				header: t.common.system,
				value: (d) => d.agentless?.class ?? d.os,
				width: "74px",
				hide: "m",
				cell: (d) => <Name>{isAgentless(d) ? word(t.agentless.classes, d.agentless?.class || "other") : d.os || "–"}</Name>,
			},
			{
				id: "address",
				header: t.common.address,
				value: (d) => d.agentless?.target ?? d.addresses.at(-1) ?? "",
				width: "126px",
				hide: "s",
				cell: (d) =>
					d.agentless ? (
						<Name className="mono small">{d.agentless.target}</Name>
					) : (
						<span className="mono small">{d.addresses.find((a) => a.includes(".")) ?? d.addresses[0] ?? ""}</span>
					),
			},
			{
				id: "open",
				header: "",
				width: "36px",
				right: true,
				cell: (d) =>
					d.online && shells.has(d.id) && d.role !== "client" && d.id !== self ? (
						<Button
							slim
							look="plain"
							icon="terminal"
							aria-label={t.palette.openTerminal(d.name)}
							onClick={() => openTerminal(d.id, d.name)}
						/>
					) : null,
			},
		],
		[t, self, shells, chosen, choose, badges],
	);
}
