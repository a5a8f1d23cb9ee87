import { type ReactElement, useMemo } from "react";
import { devicesOf } from "../../agentless/model";
import { useAgentless, useDeviceSetSources } from "../../api/agentless";
import { useCustomerNames } from "../../api/customers";
import { useSiteCustomer, useSitesOf } from "../../api/ofCustomer";
import { useWhoami } from "../../api/queries";
import { useSites } from "../../api/sites";
import type { Site } from "../../gen/site_pb";
import { shortSite, useCustomer } from "../../lib/customer";
import { useTitle } from "../../lib/page";
import { href } from "../../lib/router";
import { healthOf, toneOfState, withStates } from "../../site/model";
import { InviteGateway, Rows, StateBadge } from "../../site/parts";
import { CustomerLink } from "../../ui/CustomerLink";
import { Await, Card, Empty, Fault, Name, PageHead } from "../../ui/parts";
import { page } from "./page";
import { useLiveSites } from "./queries";
import { SitePage } from "./SitePage";
import { useText } from "./text";

export default function Sites({ args: [name] }: { args: string[] }): ReactElement {
	return <Await query={useSites()}>{(sites) => (name === undefined ? <SiteList /> : <SitePage sites={sites} name={name} />)}</Await>;
}

const urgency = (site: Site): number => ["warn", "bad"].indexOf(toneOfState(healthOf(site)));

function SiteList(): ReactElement {
	const t = useText();
	const signed = useSitesOf(useCustomer());
	const customerOf = useSiteCustomer();
	const customerName = useCustomerNames();
	const title = useTitle(page);
	const w = t.sites;
	const admin = useWhoami().data?.admin;
	const { data, error } = useLiveSites("");
	const sites = useMemo(() => {
		const live = new Map(error === undefined ? data?.map((s) => [s.label, s]) : []);
		return signed.map((s) => withStates(s, live.get(s.label))).sort((a, b) => urgency(b) - urgency(a));
	}, [signed, data, error]);
	const agentless = useAgentless().data ?? [];
	const sources = useDeviceSetSources().data;
	const gateways = (s: Site): string => s.gateways.map((g) => g.name).join(", ");
	const prefixes = (s: Site): string => s.routes.map((r) => r.prefix).join(", ");
	return (
		<div className="page">
			<PageHead title={title} sub={w.sub} />
			{error !== undefined && <Fault error={error} />}
			<Card flush>
				<Rows
					rows={sites}
					id={(s) => s.label}
					words={(s) => [s.name, s.label, customerName(customerOf(s)), gateways(s), prefixes(s)].join(" ")}
					filter={w.filter}
					empty={
						<Empty icon="sites" title={w.empty} action={admin && <InviteGateway />}>
							{w.emptyHint}
						</Empty>
					}
					cells={[
						{
							header: t.common.name,
							cell: (s) => (
								<a href={href("sites", s.label)}>
									<Name>{shortSite(s.name, customerOf(s))}</Name>
								</a>
							),
						},
						...(sites.some(customerOf) ? [{ header: t.common.customer, cell: (s: Site) => <CustomerLink label={customerOf(s)} /> }] : []),
						{
							header: t.common.state,
							cell: (s) => {
								const health = healthOf(s);
								return health ? <StateBadge state={health} /> : <span className="dim">{w.states["no-gateway"]}</span>;
							},
						},
						{ header: w.gateways, hide: "s", cell: (s) => <Name>{gateways(s) || "–"}</Name> },
						{ header: t.routes.title, hide: "m", look: "mono", cell: (s) => <Name>{prefixes(s) || "–"}</Name> },
						{ header: t.hosts.title, hide: "s", look: "num", cell: (s) => s.hosts.length },
						{ header: t.devices.label, hide: "s", look: "num", cell: (s) => s.members + agentless.filter((d) => d.site === s.name).length + devicesOf(sources?.filter((m) => m.site === s.name)) },
					]}
				/>
			</Card>
		</div>
	);
}
