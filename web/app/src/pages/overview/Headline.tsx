import type { ReactElement, ReactNode } from "react";
import { devicesOf, isAgentless } from "../../agentless/model";
import { caveatOf } from "../../alerts/coverage";
import { isChecked } from "../../alerts/state";
import { useAgentless, useDeviceSetSources } from "../../api/agentless";
import { useCustomerLine } from "../../api/customers";
import { useIsTechnician } from "../../api/fleet";
import { useAlertsOf, useCoverageOf, useListedOf, useDeviceSetSourcesOf, useSitesOf } from "../../api/ofCustomer";
import { useDevices, useWhoami } from "../../api/queries";
import { line } from "../../api/watch";
import type { StatusResponse } from "../../gen/local_pb";
import { needsRenewal, stateOf } from "../../lib/state";
import { useStore } from "../../lib/store";
import { Icon } from "../../ui/Icon";
import { More } from "../../ui/More";
import { Card, Name, Time } from "../../ui/parts";
import { type Finding, findingsOf, problemsOf } from "./findings";
import { useText } from "./text";

type Verdict = Omit<Finding, "key" | "tone"> & { tone: Finding["tone"] | "ok" };

/** Gives the line that says whose a finding is, and where. */
function usePlace(): (f: Verdict) => string {
	const customerLine = useCustomerLine();
	return (f) => [customerLine(f.customers ?? []), f.where].filter(Boolean).join(" · ");
}

/** The worst that was found, then the rest. The tick is green only where the mesh and the alerts of all machines were checked. customer is a code, or "" for all. children stand between the worst and the rest. */
export function Headline(props: { status: StatusResponse; at: number; customer: string; level?: "h1" | "h2"; children?: ReactNode }): ReactElement {
	const { status, at, customer, level: Heading = "h1" } = props;
	const t = useText();
	const alerts = useAlertsOf(customer);
	const technician = useIsTechnician();
	const caveat = caveatOf(useCoverageOf(customer), t);
	const lost = useStore(line) === "lost";
	const agentless = useAgentless();
	const sources = useDeviceSetSources();
	const devices = useListedOf(customer).filter((d) => !d.revoked);
	const setSources = useDeviceSetSourcesOf(customer);
	const members = useDevices().data ?? [];
	const sites = useSitesOf(customer);
	const problems = customer === "" ? status.problems : problemsOf(status.problems, customer, members, sites);
	const findings = findingsOf(problems, alerts, useWhoami().data?.admin ?? false, t, agentless.error === undefined ? devices.filter(isAgentless) : [], sources.error === undefined ? setSources : []);
	const online = devices.filter((d) => d.online).length;
	const quiet = (): Verdict => {
		const next = customer === "" ? t.overview.healthySub(status.peersOnline + 1, status.peersTotal + 1) : t.overview.theirMachines(online + devicesOf(setSources, "online"), devices.length + devicesOf(setSources));
		if (!status.ready) {
			return { tone: "warn", what: t.overview.notReady };
		}
		if (!technician) {
			return { tone: "off", what: t.fleet.connected, next: `${next} ${t.fleet.techniciansOnly}.` };
		}
		if (!isChecked(alerts) || [agentless, sources].some(({ data, error }) => data === undefined || error !== undefined)) {
			return { tone: "off", what: t.fleet.checking, next };
		}
		if (customer !== "" && devices.length + setSources.length === 0) {
			return { tone: "off", what: t.overview.noMachines };
		}
		if (customer !== "" && !caveat && devices.some((d) => needsRenewal(d) || ["unknown", "not-asked"].includes(stateOf(d)))) {
			return { tone: "off", what: t.overview.notKnown, next };
		}
		return caveat ? { tone: "off", ...caveat } : { tone: "ok", what: t.overview.healthy, next: `${t.alerts.none}. ${next}` };
	};
	const v: Verdict = lost ? { tone: "off", what: t.overview.notKnown, next: t.overview.asItWas } : (findings.shift() ?? quiet());
	const place = usePlace()(v);
	const title = <bdi>{v.what}</bdi>;
	return (
		<>
			<div className="health">
				<div className={`sign ${v.tone}`}>
					<Icon name={v.tone === "ok" ? "check" : v.tone === "off" ? "alerts" : "warn"} size={24} />
				</div>
				<div>
					<div role="status">
						<Heading>{v.to === undefined ? title : <a href={v.to}>{title}</a>}</Heading>
						<p>
							<bdi>{v.next}</bdi>
						</p>
					</div>
					<p className="bar small">
						{place && <Name className="whole">{place}</Name>}
						{v.since ? (
							<span>
								{t.alerts.started} <Time ms={v.since} />
							</span>
						) : null}
						<span>
							{t.overview.checked} <Time ms={at} />
						</span>
					</p>
				</div>
			</div>
			{props.children}
			{findings.length > 0 && (
				<Card title={t.overview.alsoWrong} flush>
					<More rows={findings} first={4}>
						{(rows) => (
							<ul className="todo findings">
								{rows.map((f) => (
									<Item key={f.key} finding={f} />
								))}
							</ul>
						)}
					</More>
				</Card>
			)}
		</>
	);
}

function Item({ finding: f }: { finding: Finding }): ReactElement {
	const place = usePlace()(f);
	const row = (
		<>
			<span className={`tag ${f.tone}`}>
				<Icon name={f.tone === "off" ? "alerts" : "warn"} />
			</span>
			<div>
				<strong>
					<bdi>{f.what}</bdi>
				</strong>
				<div className="dim small">
					<bdi>{[place, f.next].filter(Boolean).join(" · ")}</bdi>
				</div>
			</div>
			<span className="dim small">{f.since ? <Time ms={f.since} /> : null}</span>
		</>
	);
	return <li>{f.to === undefined ? <div className="still">{row}</div> : <a href={f.to}>{row}</a>}</li>;
}
