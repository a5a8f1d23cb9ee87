import { Tabs } from "radix-ui";
import { type ReactElement, useState } from "react";
import { AlertList } from "../../alerts/AlertList";
import { Caveats, NoAlerts } from "../../alerts/Caveats";
import { DeliveryProblems } from "../../alerts/Receivers";
import { isChecked } from "../../alerts/state";
import { api } from "../../api/clients";
import { useCustomerNames } from "../../api/customers";
import { useIsTechnician } from "../../api/fleet";
import { useAlertsOf, useCoverageOf } from "../../api/ofCustomer";
import { type Polled, usePolled } from "../../api/polled";
import { useDevices } from "../../api/queries";
import { useRights } from "../../api/rights";
import type { Alert, GetRulesResponse } from "../../gen/alert_pb";
import Act from "../../jobs/Act";
import { belongsTo, useCustomer } from "../../lib/customer";
import { Haystack } from "../../lib/filter";
import { useTitle } from "../../lib/page";
import { go, href, hrefWith, useRoute } from "../../lib/router";
import { alertWords } from "../../text/alert";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Button, Card, Empty, Note, PageHead, Search } from "../../ui/parts";
import { TabList } from "../../ui/TabList";
import { MaintenanceDialog } from "./MaintenanceDialog";
import { page } from "./page";
import { Receivers } from "./Receivers";
import { Silences } from "./Silences";
import { Thresholds } from "./Thresholds";
import { useText } from "./text";

const tabs = ["firing", "pending", "resolved", "silences", "receivers", "thresholds", "rules"] as const;

export default function Alerts({ args }: { args: string[] }): ReactElement {
	const t = useText();
	const title = useTitle(page);
	const w = t.alerts;
	const { query } = useRoute();
	const customer = useCustomer();
	const rights = useRights();
	const alerts = useAlertsOf(customer);
	const noAccess = useCoverageOf(customer)?.readable === 0;
	const maintenance = query.get("maintenance");
	const tab = maintenance !== null ? "silences" : (tabs.find((name) => name === args[0]) ?? "firing");
	const first = query.get("q") ?? "";
	if (!useIsTechnician()) {
		return <Empty icon="alerts" title={t.fleet.techniciansOnly} />;
	}
	return (
		<div className="page">
			<PageHead
				title={title}
				sub={noAccess ? undefined : alerts.data && isChecked(alerts) ? w.count(alerts.data.firing, alerts.data.pending) : t.fleet.notAllChecked}
				actions={rights.works(customer || undefined) && <Button onClick={() => go(hrefWith("alerts", { maintenance: "" }))}>{w.plan}</Button>}
			/>
			<Tabs.Root value={tab} onValueChange={(v) => go(href("alerts", v))} className="stack">
				<TabList label={title} selected={tab}>
					{tabs.map((name) => (
						<Tabs.Trigger key={name} value={name}>
							{name === "thresholds" ? t.thresholds.tab : w.tabs[name]}
						</Tabs.Trigger>
					))}
				</TabList>
				<Tabs.Content value={tab}>
					{(tab === "firing" || tab === "pending" || tab === "resolved") && <Filtered key={first} first={first} state={tab} />}
					{tab === "silences" && <Silences />}
					{tab === "receivers" && <Receivers />}
					{tab === "thresholds" && <Thresholds />}
					{tab === "rules" && (
						<div className="stack">
							<Lacking />
							<Rules />
						</div>
					)}
				</Tabs.Content>
			</Tabs.Root>
			{maintenance !== null && <MaintenanceDialog of={maintenance} close={() => location.replace(href("alerts", "silences"))} />}
		</div>
	);
}

function Filtered({ first, state }: { first: string; state: "firing" | "pending" | "resolved" }): ReactElement {
	const t = useText();
	const w = t.alerts;
	const customer = useCustomer();
	const alerts = useAlertsOf(customer);
	const [filter, setFilter] = useState(first);
	const nameOf = useCustomerNames();
	const words = new Haystack<Alert>((a) =>
		[a.id, a.name, alertWords(a, t)[0], alertWords(a, t)[2], word(w.severities, a.severity), ...[a, ...a.machines].flatMap((m) => [m.device, m.site, m.customer, nameOf(m.customer)])].join("\n"),
	);
	const all = alerts.data?.alerts.filter((a) => a.state === state) ?? [];
	const shown = all.filter(words.matcher(filter));
	const machines = [...new Set(shown.flatMap((a) => [a, ...a.machines].flatMap((m) => (belongsTo(customer, m.customer) ? m.node : []))))].filter(Boolean);
	const count = shown.reduce((n, a) => n + a.moreMachines, machines.length);
	const members = new Set(useDevices().data?.map((d) => d.id));
	const runnable = machines.filter((id) => members.has(id));
	return (
		<div className="stack">
			<DeliveryProblems />
			<Lacking neededOnly />
			<Caveats />
			{all.length > 0 && (
				<div className="bar">
					<Search value={filter} set={setFilter} label={w.filter} />
					{machines.length > 0 && (
						<>
							<span className="dim">{t.devices.shown(count, count)}</span>
							{runnable.length > 0 && <Act devices={runnable} />}
						</>
					)}
				</div>
			)}
			<Card flush>
				<Answer of={alerts}>
					{() =>
						shown.length > 0 ? (
							<AlertList alerts={shown} />
						) : all.length > 0 ? (
							<Empty icon="search" title={t.common.noMatch} action={<Button onClick={() => setFilter("")}>{t.common.clear}</Button>} />
						) : (
							<NoAlerts firing={state === "firing"} none={{ firing: w.none, pending: w.nonePending, resolved: w.noneResolved }[state]} />
						)
					}
				</Answer>
			</Card>
		</div>
	);
}

const useRules = (): Polled<GetRulesResponse> => usePolled(["rules"], (call) => api.alerts.getRules({}, call), { every: 60_000 });

/** The newer default rules that a firm's own file does not have. */
function Lacking({ neededOnly }: { neededOnly?: boolean }): ReactElement | null {
	const w = useText().alerts;
	const lacking = useRules().data?.lacking ?? [];
	const names = (needed: boolean): string => lacking.flatMap((r) => (r.needed === needed ? r.name : [])).join(", ");
	const [needed, others] = [names(true), neededOnly ? "" : names(false)];
	return needed + others === "" ? null : (
		<Note tone={needed === "" ? undefined : "warn"}>
			{needed !== "" && <div>{w.lacksNeeded(needed)}</div>}
			{others !== "" && <div>{w.lacks(others)}</div>}
			{w.lacksHint} <code>warren alerts rules show --defaults</code>
		</Note>
	);
}

function HowToChange({ command }: { command: string }): ReactElement {
	const t = useText();
	return (
		<footer>
			{t.alerts.howToChange} <code>{command}</code>
			<a href="/docs/alerts" target="_blank" rel="noreferrer">
				{t.nav.manual}
			</a>
		</footer>
	);
}

function Rules(): ReactElement {
	const w = useText().alerts;
	return (
		<Answer of={useRules()}>
			{(rules) => (
				<Card title={rules.revision === 0n ? w.defaultRules : w.ownRules(rules.author)} flush>
					<pre className="rules" tabIndex={0}>
						<code>{rules.text}</code>
					</pre>
					<HowToChange command="warren alerts rules apply FILE" />
				</Card>
			)}
		</Answer>
	);
}
