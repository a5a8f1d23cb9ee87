import type { ReactElement } from "react";
import { AlertList } from "../../alerts/AlertList";
import { isChecked, nodesOf } from "../../alerts/state";
import { useAlerts, useDescription } from "../../api/fleet";
import { conditionFacts, hardwareFacts, privateFacts, systemFacts } from "../../device/facts";
import { isWindows } from "../../device/sections";
import { type DeviceSummary, InventoryState } from "../../gen/catalog_pb";
import type { Inventory } from "../../gen/inventory_pb";
import type { Device } from "../../gen/local_pb";
import { RecentJobs } from "../../jobs/Recent";
import { href, hrefWith } from "../../lib/router";
import { stateOf } from "../../lib/state";
import { figure } from "../../lib/units";
import { Answer } from "../../ui/Answer";
import { Facts } from "../../ui/Facts";
import { Card, Name, Note, Time } from "../../ui/parts";
import { Tile } from "../../ui/Tile";
import { BackupsCard, TicketsCard } from "../../work/cards";
import { WorkTiles } from "../../work/Tiles";
import { RecentChanges } from "./Changes";
import { History } from "./History";
import { Posture } from "./Posture";
import { Reported } from "./Reported";
import { useText } from "./text";

/** What is the matter with a machine: its alerts, its readings, and what changed last. */
export function Health({ device: d }: { device: Device }): ReactElement {
	const t = useText();
	const scope = { customer: "", device: d };
	const isReadable = stateOf(d) !== "no-access";
	if (d.ownership === "byod") {
		return (
			<div className="stack">
				<Reported id={d.id}>
					{(inventory) => (
						<Card title={t.inventory.shared}>
							<Facts list={privateFacts(inventory, t)} />
						</Card>
					)}
				</Reported>
				<TicketsCard scope={scope} />
			</div>
		);
	}
	return (
		<div className="stack">
			<Verdict device={d} />
			{isReadable && <WorkTiles scope={scope} />}
			{isReadable && (
				<div className="cards">
					<TicketsCard scope={scope} />
					<BackupsCard scope={scope} />
				</div>
			)}
			<Reported id={d.id}>
				{(inventory, summary) => (
					<>
						<Readings id={d.id} inventory={inventory} summary={summary} />
						<History device={d} summary={summary} brief />
						<div className="cards">
							<Card title={t.inventory.condition} actions={<a href={hrefWith("alerts", { maintenance: d.name })}>{t.alerts.plan}</a>}>
								<Facts list={conditionFacts(inventory, t)} />
							</Card>
							<Card title={t.common.system} actions={<a href={href("devices", d.id, "inventory")}>{t.inventory.title}</a>}>
								<Facts list={[...hardwareFacts(inventory, t).slice(0, 1), ...systemFacts(inventory, t)]} />
							</Card>
						</div>
						<Posture device={d.id} drift={inventory.firewall?.drift ?? []} />
						<RecentChanges id={d.id} />
					</>
				)}
			</Reported>
			{isReadable && <RecentJobs device={d.id} />}
		</div>
	);
}

// Readings come every minute.
const staleAfter = 5 * 60_000;

function Verdict({ device: d }: { device: Device }): ReactElement {
	const t = useText();
	const alerts = useAlerts();
	const { data, at, error } = useDescription(d.id);
	const summary = data?.hit?.summary;
	const reported = data?.hit?.inventoryState === InventoryState.REPORTED && error === undefined;
	const offline = stateOf(d) === "offline";
	const read = Number(summary?.readings?.time ?? 0);
	const stale = offline || at - read > staleAfter;
	const own = alerts.data?.alerts.filter((a) => a.state !== "resolved" && nodesOf(a).includes(d.id)) ?? [];
	return (
		<>
			{(reported || own.length > 0) && (
				<Answer of={alerts} rows={1}>
					{() =>
						own.length > 0 ? (
							<Card flush>
								<AlertList alerts={own} here />
							</Card>
						) : !isChecked(alerts) ? (
							<Note>{t.fleet.notAllChecked}.</Note>
						) : (
							!stale && <Note tone="ok">{t.alerts.noneHere}</Note>
						)
					}
				</Answer>
			)}
			{reported && stale && (
				<Note tone="warn">
					{offline ? t.inventory.offline : t.inventory.noFreshReadings} {t.inventory.lastSeen}: <Time ms={Number(summary?.lastSeen ?? 0)} />
				</Note>
			)}
		</>
	);
}

function Readings({ id, inventory, summary }: { id: string; inventory: Inventory; summary: DeviceSummary }): ReactElement {
	const t = useText();
	const { decimal } = t.common;
	const r = summary.readings;
	const disk = r?.fullestDisk;
	const { updates } = inventory;
	const gauge = (ratio: number | undefined) => ({ to: href("devices", id, "charts"), ratio, big: figure(ratio, "ratio", decimal) });
	const free = (n: bigint | undefined): string => (n === undefined ? "" : t.inventory.freeOf(figure(n, "bytes", decimal)));
	return (
		<div className="tiles">
			<Tile what={t.charts.panels.cpu} {...gauge(r?.cpuUsed)} more={isWindows(inventory) ? t.inventory.noLoad : `${t.charts.panels.load}: ${figure(r?.load, "number", decimal)}`} />
			<Tile what={t.charts.panels.memory} {...gauge(r?.memoryUsed)} more={free(r?.memoryAvailable)} />
			<Tile what={t.inventory.fullestDisk} {...gauge(disk?.used)} more={disk && <Name>{t.inventory.freeOn(figure(disk.free, "bytes", decimal), disk.mount)}</Name>} />
			<Tile
				to={href("devices", id, "inventory")}
				what={t.inventory.sections.updates}
				big={updates?.pending ?? "–"}
				more={updates === undefined ? t.state.unknown : t.inventory.securityUpdates(updates.securityUnknown && updates.security === 0 ? "?" : updates.security)}
			/>
		</div>
	);
}
