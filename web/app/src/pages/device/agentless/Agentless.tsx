import { Tabs } from "radix-ui";
import { type ReactElement, type ReactNode, useState } from "react";
import { forwards, type Listed, deviceSetClasses } from "../../../agentless/model";
import { ClassMark, PolledBadge } from "../../../agentless/parts";
import { TestDialog } from "../../../agentless/Trial";
import { AlertList } from "../../../alerts/AlertList";
import { isChecked, nodesOf } from "../../../alerts/state";
import { api } from "../../../api/clients";
import { useAlerts, useDescription } from "../../../api/fleet";
import { useOutage } from "../../../api/jobs";
import { usePolled } from "../../../api/polled";
import { useRights } from "../../../api/rights";
import { delegatedTo, useSources } from "../../../api/sources";
import Charts from "../../../chart/Charts";
import { vmPanels } from "../../../chart/panels";
import { hardwareFacts, systemFacts } from "../../../device/facts";
import type { DescribeResponse } from "../../../gen/catalog_pb";
import type { Inventory } from "../../../gen/inventory_pb";
import { PolledActs } from "../../../jobs/PolledActs";
import { RecentJobs } from "../../../jobs/Recent";
import { go, href, hrefWith } from "../../../lib/router";
import { stateWord, toneOf } from "../../../lib/state";
import { EditButton } from "../../../site/parts";
import { word } from "../../../text/word";
import { Answer } from "../../../ui/Answer";
import { type Fact, Facts } from "../../../ui/Facts";
import { Badge, Button, Card, Dot, Empty, Name, Note, PageHead, Time } from "../../../ui/parts";
import { CustomerLink } from "../../../ui/CustomerLink";
import { SiteLink } from "../../../ui/SiteLink";
import { TabList } from "../../../ui/TabList";
import { Tile } from "../../../ui/Tile";
import { TicketsCard } from "../../../work/cards";
import { useQueue } from "../../../work/queries";
import { InRegister } from "../InRegister";
import { InventoryView } from "../InventoryView";
import { useText } from "../text";
import { ThingCards } from "./cards";
import { Events, RecentEvents } from "./Events";
import { figuresOf } from "./figures";
import { MachineCards } from "./Machine";
import { PortsView } from "./PortsView";
import { Power, useMayAct } from "./Power";
import { type Moment, useAvailability, useReadings } from "./queries";
import { ofDevice, Readings } from "./readings";
import { SensorCharts, SensorCondition } from "./Sensor";

/** The page of a device without an agent. named is the word by which its description has been fetched already. */
export default function Agentless({ device: d, named = d.id, wanted }: { device: Listed; named?: string; wanted: string | undefined }): ReactElement {
	const t = useText();
	const [testing, setTesting] = useState(false);
	const outage = useOutage();
	const description = useDescription(named);
	const { inventory, hit } = description.data ?? {};
	const { source = d.name, class: kind } = d.agentless ?? {};
	const seen = hit?.summary?.lastSeen ?? 0n;
	const moment = { device: d.id, at: d.online ? 0n : seen };
	const equipment = inventory?.equipment?.ports.length ? inventory.equipment : undefined;
	const ports = equipment && <PortsView device={d} equipment={equipment} moment={moment} />;
	const tabs = {
		health: t.fleet.health,
		...(ports && !forwards(kind) && { ports: t.ports.title }),
		charts: t.charts.title,
		events: t.events.title,
		...(inventory && { inventory: t.inventory.title }),
	};
	const tab = Object.keys(tabs).find((name) => name === wanted) ?? "health";
	const setClass = deviceSetClasses.find((name) => name === kind && d.name !== source);
	const scope = { customer: "", device: d };
	const hasTickets = Boolean(useQueue(scope).data?.total);
	const may = useMayAct(setClass && d);
	const mayTest = useRights().works(d.customer);
	// What the provider says of a machine that is not running is current.
	const current = d.online || (setClass === "vm" && d.state !== "unknown");
	const charts = (brief?: boolean): ReactElement =>
		inventory?.sensor ? (
			<SensorCharts device={d} inventory={inventory} summary={hit?.summary} lastSeen={Number(moment.at)} brief={brief} />
		) : (
			<Charts machines={[d]} panels={inventory?.vm && vmPanels} lastSeen={Number(moment.at)} brief={brief} />
		);
	const readings = (children: ReactNode): ReactElement => (
		<div className={`stack ${current ? "" : "outdated"}`}>
			{!current && (seen > 0n || !setClass) && (
				<p>
					<Badge tone="warn">{t.equipment.old}</Badge> {t.equipment.oldWhat} {seen > 0n && <Time ms={Number(seen)} />}
				</p>
			)}
			{children}
		</div>
	);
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
						{setClass ? (
							<a href={hrefWith("devices", { class: setClass })}>
								<ClassMark name={kind} />
							</a>
						) : (
							<ClassMark name={kind} />
						)}
						<Badge>{t.agentless.role}</Badge>
						{!d.online && <PolledBadge state={d.state} />}
						{d.tags.map((tag) => (
							<Badge key={tag}>{tag}</Badge>
						))}
						<CustomerLink label={d.customer} />
						<SiteLink site={d.site} customer={d.customer} />
					</span>
				}
				actions={
					setClass ? (
						may && <PolledActs of={setClass} selector={[d.id]} count={1} actions={d.agentless?.actions} form={{ area: inventory?.area ?? "", version: inventory?.sensor?.availableFirmware ?? "" }} />
					) : (
						<>
							<Power device={d} />
							{mayTest && (
								<Button icon="refresh" disabled={outage} onClick={() => setTesting(true)}>
									{t.agentless.test}
								</Button>
							)}
						</>
					)
				}
			/>
			{d.state === "stopped" && <Note>{t.vm.stopped}</Note>}
			{!d.online && d.state !== "stopped" && (
				<Note tone={d.state === "offline" ? "bad" : "warn"}>
					<strong>{d.state === "offline" ? t.equipment.offline : t.equipment.unknown}</strong>
					<div>
						<Name className="whole">{d.agentless?.reason ?? ""}</Name>
					</div>
				</Note>
			)}
			{kind !== "sensor" && <InRegister device={d.id} />}
			<Tabs.Root value={tab} onValueChange={(v) => go(href("devices", d.id, v))} className="stack">
				<TabList label={d.name} selected={tab}>
					{Object.entries(tabs).map(([name, title]) => (
						<Tabs.Trigger key={name} value={name}>
							{title}
						</Tabs.Trigger>
					))}
				</TabList>
				<Tabs.Content value="health">
					<div className="stack">
						<Alerts device={d} />
						{hasTickets && <TicketsCard scope={scope} />}
						<Answer of={description}>
							{(described) =>
								inventory === undefined ? (
									<Card flush>
										<Empty icon="gauge" title={described.noInventory === "" ? t.equipment.nothingYet : t.fleet.unavailable}>
											{described.noInventory === "" ? t.equipment.nothingYetHint : t.common.notKnownHere}
										</Empty>
									</Card>
								) : (
									readings(<Condition device={d} described={described} inventory={inventory} moment={current ? { ...moment, at: 0n } : moment} ports={forwards(kind) && ports} />)
								)
							}
						</Answer>
						{setClass && inventory && charts(true)}
						<About device={d} inventory={inventory} />
						<RecentEvents id={d.id} />
						{Boolean(d.agentless?.actions.length) && <RecentJobs device={d.id} />}
					</div>
				</Tabs.Content>
				<Tabs.Content value="ports">{readings(ports)}</Tabs.Content>
				<Tabs.Content value="charts">{description.data && charts()}</Tabs.Content>
				<Tabs.Content value="events">
					<Events id={d.id} />
				</Tabs.Content>
				<Tabs.Content value="inventory">{inventory && readings(<InventoryView device={d.id} inventory={inventory} reported={Number(hit?.summary?.reported ?? 0)} />)}</Tabs.Content>
			</Tabs.Root>
			{testing && <TestDialog source={source} close={() => setTesting(false)} />}
		</div>
	);
}

function Alerts({ device: d }: { device: Listed }): ReactElement | null {
	const t = useText();
	const alerts = useAlerts();
	// The list names only so many devices of a grouped alert, and this one may be among the others.
	const cut = alerts.data?.alerts.some((a) => a.moreMachines > 0) ?? false;
	const asked = usePolled(["alerts", "of", d.id], (call) => api.alerts.list({ node: d.id, maxMachines: 3 }, call), { every: 10_000, enabled: cut });
	const own = (asked.data ?? alerts.data)?.alerts.filter((a) => a.state !== "resolved" && nodesOf(a).includes(d.id)) ?? [];
	if (own.length > 0) {
		return (
			<Card flush>
				<AlertList alerts={own} here />
			</Card>
		);
	}
	return d.online && !isChecked(alerts) ? <Note>{t.fleet.notAllChecked}.</Note> : null;
}

function Condition(props: { device: Listed; described: DescribeResponse; inventory: Inventory; moment: Moment; ports: ReactNode }): ReactElement {
	const { device, described, inventory, moment, ports } = props;
	const summary = described.hit?.summary;
	const t = useText();
	const w = t.equipment;
	const answer = useReadings(ofDevice, moment, 10_000);
	const availability = useAvailability(moment.device);
	const readings = answer.data ?? new Readings(ofDevice);
	const gaps = [
		...(inventory.equipment?.portsOnly ? [w.portsOnly] : []),
		...inventory.unread.map((u) => t.agentless.unread(word(t.inventory.sections, u.section), u.reason || u.cause)),
		...readings.all("series_omitted").flatMap(([kind, n]) => (n > 0 ? w.omitted(n, kind) : [])),
		...(readings.cut > 0 ? [w.notShown(readings.cut)] : []),
	];
	return (
		<>
			{gaps.length > 0 && (
				<Note tone="warn">
					{gaps.map((gap) => (
						<div key={gap}>
							<Name className="whole">{gap}</Name>
						</div>
					))}
				</Note>
			)}
			<Answer of={answer} rows={2}>
				{() => !inventory.sensor && (
					<div className="tiles">
						{figuresOf(inventory, readings, availability, t).map(({ what, big, more, ratio, tone }) => (
							<Tile
								key={what}
								to={href("devices", moment.device, "charts")}
								{...{ what, ratio, tone }}
								big={<span className={tone === "bad" || tone === "warn" ? `is-${tone}` : ""}>{big ?? "–"}</span>}
								more={more || (big === undefined && w.notReported)}
							/>
						))}
					</div>
				)}
			</Answer>
			{ports}
			{inventory.sensor && <SensorCondition {...{ device, inventory, summary, readings }} />}
			<div className="cards">
				{inventory.vm && <MachineCards vm={inventory.vm} addresses={summary?.ips ?? []} member={described.linked} />}
				<ThingCards inventory={inventory} readings={readings} />
			</div>
		</>
	);
}

function About({ device: d, inventory }: { device: Listed; inventory: Inventory | undefined }): ReactElement {
	const t = useText();
	const w = t.equipment;
	const { source = "", kind = "", target = "", poller = "" } = d.agentless ?? {};
	const stored = useSources().data?.find((s) => s.source?.name === source);
	const e = inventory?.equipment;
	const facts: Fact[] | undefined = inventory && [...hardwareFacts(inventory, t), ...systemFacts(inventory, t), [w.nativeName, inventory.origin?.name], [w.nativeKey, inventory.origin?.key !== inventory.origin?.name && inventory.origin?.key], [w.description, e?.description], [w.location, e?.location], [w.contact, e?.contact]];
	return (
		<div className="cards">
			<Card
				title={t.agentless.source}
				actions={
					<EditButton customer={delegatedTo(stored)} icon="pencil" onClick={() => go(hrefWith("sources", { edit: source }))}>
						{t.edit.open}
					</EditButton>
				}
			>
				<Facts
					list={[
						[t.common.name, <a href={hrefWith("sources", { q: source })}>{source}</a>],
						[t.agentless.kind, kind],
						[t.agentless.target, target],
						[t.agentless.poller, poller === "" ? <span className="dim">{t.agentless.noPoller}</span> : <a href={href("devices", poller)}>{poller}</a>],
						[t.sensor.dialect, inventory?.sensor?.dialect],
						[w.profiles, e?.profiles.join(", ")],
						[t.alerts.tabs.silences, <a href={hrefWith("alerts", { maintenance: d.name })}>{t.alerts.plan}</a>],
					]}
				/>
			</Card>
			{facts?.some(([, value]) => value) && (
				<Card title={t.invites.roles.device}>
					<Facts list={facts} />
				</Card>
			)}
		</div>
	);
}
