import { type ReactElement, useEffect, useState } from "react";
import { api } from "../api/clients";
import { useCustomerNames } from "../api/customers";
import { endSilence } from "../api/fleet";
import { refresh } from "../api/polled";
import { useShells, useWhoami } from "../api/queries";
import { useRights } from "../api/rights";
import type { Alert } from "../gen/alert_pb";
import { useAct } from "../lib/act";
import { shortSite } from "../lib/customer";
import { later } from "../lib/later";
import { outside } from "../lib/outside";
import { go, href, hrefWith } from "../lib/router";
import { useLanguage } from "../lib/settings";
import { dayAndMinute } from "../lib/time";
import { addTab } from "../term/tabs";
import { useText } from "../text";
import { alertWords, thresholdOf } from "../text/alert";
import { word } from "../text/word";
import { Icon } from "../ui/Icon";
import { More } from "../ui/More";
import { Badge, Button, Details, Fault, Name, Time } from "../ui/parts";
import { say } from "../ui/toast";
import { SilenceDialog } from "./dialogs";
import { isFiring, isSilenced, machineCount, toneOfSeverity } from "./state";

const Remediations = later(async () => ({ default: (await import("../jobs/Recent")).Remediations }), () => null);

/** Alerts with what can be done about them. here: on the page of their machine, where pending ones fold away behind those that fire. */
export function AlertList({ alerts, here }: { alerts: Alert[]; here?: boolean }): ReactElement {
	const [silencing, setSilencing] = useState<Alert>();
	return (
		<>
			<More rows={alerts} first={here ? Math.min(alerts.filter(isFiring).length || 2, 5) : 50}>
				{(rows) => (
					<ul className="todo alerts">
						{rows.map((a) => (
							<Item key={`${a.id} ${a.resolvedAt}`} alert={a} here={here} silence={() => setSilencing(a)} />
						))}
					</ul>
				)}
			</More>
			{silencing && <SilenceDialog alert={silencing} close={() => setSilencing(undefined)} />}
		</>
	);
}

function Item({ alert: a, here, silence }: { alert: Alert; here?: boolean; silence: () => void }): ReactElement {
	const t = useText();
	const w = t.alerts;
	const { busy, error, run, forget } = useAct();
	// A failure with an unknown outcome is settled once the alert shows it.
	useEffect(forget, [forget, a.acknowledgedBy, a.silencedBy]);
	const { writes } = useRights();
	const mayWrite = [a, ...a.machines].some((m) => (m.node !== "" || a.machines.length === 0) && writes(m.customer));
	const nameOf = useCustomerNames();
	const [what, next, details] = alertWords(a, t);
	const resolved = a.state === "resolved";
	const tone = isFiring(a) && !isSilenced(a) ? toneOfSeverity(a.severity) : "off";
	const acknowledge = async (): Promise<void> => {
		const { id } = await api.silences.acknowledge({ alert: a.id });
		say(w.acknowledged, { word: t.edit.undo, act: () => endSilence(id) });
		await refresh("alerts");
	};
	return (
		<li className="still">
			<span className={`tag ${tone}`}>
				<Icon name={["switched off", "grouped", "risk accepted"].includes(a.resolvedReason) ? "alerts" : resolved ? "check" : isFiring(a) ? "warn" : "sessions"} />
			</span>
			<div>
				<strong>
					<bdi>{what}</bdi>
				</strong>
				{details && (
					<Details open>
						<bdi>{details}</bdi>
					</Details>
				)}
				{!resolved && (
					<p className="dim small">
						<bdi>{next}</bdi>
					</p>
				)}
				<p className="bar dim small">
					<Badge tone={tone}>{word(w.severities, a.severity)}</Badge>
					{outside ? <Name className="whole">{a.machines.map((m) => m.device).join(", ") || a.device}</Name> : <Subjects alert={a} here={here} />}
					{!here && a.site + a.customer !== "" && <Name>{[shortSite(a.site, a.customer), nameOf(a.customer)].filter(Boolean).join(" · ")}</Name>}
					{a.threshold && a.annotations.threshold && <span>{thresholdOf(a, t)}</span>}
					<Course alert={a} />
				</p>
				{a.state !== "pending" && !outside && <Remediations alert={a} />}
				{error !== null && <Fault error={error} />}
			</div>
			<span className="bar">
				{mayWrite && isFiring(a) && a.acknowledgedBy === "" && (
					<Button slim disabled={busy} onClick={() => void run(acknowledge)}>
						{w.acknowledge}
					</Button>
				)}
				{mayWrite && isFiring(a) && (
					<Button slim disabled={busy} onClick={() => void run(async () => (await import("../api/tickets")).openTicket({ alert: a.id }))}>
						{w.ticket}
					</Button>
				)}
				{mayWrite && !resolved && !isSilenced(a) && (
					<Button slim onClick={silence}>
						{w.silence}
					</Button>
				)}
				{outside && <OpenTerminal alert={a} />}
			</span>
		</li>
	);
}

/** Links to what the alert is about. */
function Subjects({ alert: a, here }: { alert: Alert; here?: boolean }): ReactElement {
	const t = useText();
	return (
		<>
			{a.node !== "" && !here && (
				<a href={href("devices", a.node)}>
					<Name>{a.device}</Name>
				</a>
			)}
			{a.row !== "" && <a href={a.row.includes("/") ? href("register", ...a.row.split("/")) : href("due")}>{t.alerts.openRow}</a>}
			{a.machines.length > 0 && <a href={hrefWith("devices", { alerts: a.id })}>{t.devices.shown(machineCount(a), machineCount(a))}</a>}
		</>
	);
}

/** A phone has no page of the device, so the alert itself leads to a terminal. */
function OpenTerminal({ alert: a }: { alert: Alert }): ReactElement | null {
	const t = useText();
	const self = useWhoami().data?.node;
	if (!useShells().has(a.node) || a.node === self) {
		return null;
	}
	const open = (): void => {
		addTab(a.node, a.device, "");
		go(href("terminal"));
	};
	return (
		<Button slim onClick={open}>
			{t.terminal.new}
		</Button>
	);
}

/** When it started and ended, and who has seen to it. */
function Course({ alert: a }: { alert: Alert }): ReactElement {
	const w = useText().alerts;
	const language = useLanguage();
	return (
		<>
			<span>
				{w.started} <Time ms={Number(a.since)} />
			</span>
			{a.resolvedAt > 0n && (
				<span>
					{w.tabs.resolved} <Time ms={Number(a.resolvedAt)} />
				</span>
			)}
			{a.resolvedReason === "no longer present" && <Badge>{w.gone}</Badge>}
			{a.resolvedReason === "risk accepted" && <Badge tone="warn">{w.riskAccepted}</Badge>}
			{a.resolvedReason === "grouped" && <Badge>{w.grouped}</Badge>}
			{a.resolvedReason === "switched off" && <Badge tone="warn">{w.switchedOff}</Badge>}
			{a.state === "pending" && <Badge>{w.pending}</Badge>}
			{a.stale && <Badge>{w.stale}</Badge>}
			{a.acknowledgedBy !== "" && <bdi className="handled">{w.acknowledgedBy(a.acknowledgedBy)}</bdi>}
			{isSilenced(a) && <bdi className="handled">{w.silencedBy(a.silencedBy, dayAndMinute(Number(a.silencedUntil), language))}</bdi>}
			{a.reason !== "" && <Name className="whole">{a.reason}</Name>}
		</>
	);
}
