import type { ReactElement, ReactNode } from "react";
import { firingBy, isChecked, isFiring, nodesOf } from "../../alerts/state";
import { useCustomerNames } from "../../api/customers";
import { useAlerts, useCoverage } from "../../api/fleet";
import { useListedOf, useDeviceSetSourcesOf } from "../../api/ofCustomer";
import { customerCode, shortSite, useCustomer } from "../../lib/customer";
import { href, hrefWith } from "../../lib/router";
import { List } from "../../ui/List";
import { More } from "../../ui/More";
import { Card, Name } from "../../ui/parts";
import { type Tally, tally } from "./tally";
import { useText } from "./text";

/** Health by site or by customer. Each number leads to its machines. */
export function Groups({ by }: { by: "site" | "customer" }): ReactElement | null {
	const t = useText();
	const w = t.fleet;
	const alerts = useAlerts();
	const customer = useCustomer();
	const customerName = useCustomerNames();
	const devices = useListedOf(customer);
	const sources = useDeviceSetSourcesOf(customer);
	const coverage = useCoverage();
	const firing = alerts.data?.alerts.filter(isFiring) ?? [];
	const groups = coverage === undefined ? [] : tally(devices, by, new Set(firing.flatMap(nodesOf)), coverage.hidden, sources, firing.filter((a) => a.moreMachines > 0));
	if (groups.length === 0) {
		return null;
	}
	const keyOf = (name: string): string => (by === "customer" ? customerCode(name) : name);
	const firingAt = firingBy(firing, by, keyOf);
	const count = (g: Tally, n: number, query: Record<string, string>, look = ""): ReactNode =>
		n === 0 ? (
			<span className="amount dim">0</span>
		) : (
			<a className={`amount ${look}`} href={hrefWith("devices", { [by]: g.name, ...query })}>
				{n}
			</a>
		);
	// A site counts its devices with alerts. A customer counts alerts, since one may be about a contract.
	const alertsCell = (g: Tally): ReactNode => {
		const { count: alertCount = 0, tone = "warn" } = firingAt.get(keyOf(g.name)) ?? {};
		const isCustomer = by === "customer" && g.name !== "";
		const n = isCustomer ? alertCount : g.alerting;
		if (n === 0 && (g.hidden > 0 || !isChecked(alerts))) {
			return t.state.unknown;
		}
		if (n > 0 && isCustomer) {
			return (
				<a className={`amount attention ${tone}`} href={href("customers", keyOf(g.name))}>
					{n}
				</a>
			);
		}
		return count(g, n, { alerts: "firing" }, `attention ${tone}`);
	};
	return (
		<Card title={w.by[by]} className="groups" flush>
			<More rows={groups} first={6}>
				{(rows) => (
					<List
						rows={rows}
						id={(g) => g.name}
						cells={[
							{
								header: t.common[by],
								cell: (g) => (
									<a href={by === "customer" && g.name !== "" ? href("customers", customerCode(g.name)) : hrefWith("devices", { [by]: g.name })}>
										<Name>{(by === "site" ? shortSite(g.name, customer) : customerName(g.name)) || w.without[by]}</Name>
									</a>
								),
							},
							{ header: t.devices.label, hide: "s", cell: (g) => count(g, g.machines, {}) },
							{ header: w.online, cell: (g) => count(g, g.online, { state: "online" }) },
							{ header: w.offline, cell: (g) => count(g, g.offline, { state: "offline" }, "attention") },
							...(groups.some((g) => g.unknown > 0) ? [{ header: w.unknown, cell: (g: Tally) => count(g, g.unknown, { state: "unknown" }, "attention warn") }] : []),
							{ header: by === "customer" ? w.alertCount : w.alerting, cell: alertsCell },
						]}
					/>
				)}
			</More>
		</Card>
	);
}
