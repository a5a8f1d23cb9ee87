import { type ReactElement, useEffect, useRef, useState } from "react";
import { devicesOf } from "../../agentless/model";
import { useAgentless, useDeviceSetSources } from "../../api/agentless";
import { problemOf } from "../../api/fault";
import { useSiteCustomer } from "../../api/ofCustomer";
import { useStatus, useWhoami } from "../../api/queries";
import type { Site } from "../../gen/site_pb";
import { shortSite } from "../../lib/customer";
import { outageIn } from "../../lib/outage";
import { href, hrefWith, useRoute } from "../../lib/router";
import { healthOf, hostName, siteOf, withStates } from "../../site/model";
import { EditButton, StateBadge } from "../../site/parts";
import { problemWords } from "../../text/problem";
import { CustomerLink } from "../../ui/CustomerLink";
import { Empty, Fault, Name, Note, PageHead, TextField } from "../../ui/parts";
import { Clients } from "./Clients";
import { Discovered } from "./Discovered";
import { EditDialog } from "./EditDialog";
import { Exit } from "./Exit";
import { Gateways } from "./Gateways";
import { Hosts } from "./Hosts";
import { HostSources } from "./HostSources";
import { useLiveSites } from "./queries";
import { Routes } from "./Routes";
import { useText } from "./text";
import { Topology } from "./Topology";

/** The page of the site with this name or label. It follows a rename, and keeps its open dialogs. */
export function SitePage({ sites, name }: { sites: Site[]; name: string }): ReactElement {
	const t = useText();
	const last = useRef<{ name: string; site: Site | undefined; visit: number }>({ name, site: undefined, visit: 0 });
	const same = name === last.current.name || name === last.current.site?.label;
	const site = siteOf(sites, name, same ? last.current.site : undefined);
	last.current = { name, site, visit: last.current.visit + Number(!same) };
	const label = site?.label ?? name;
	useEffect(() => {
		if (label !== name) {
			location.replace(href("sites", label));
		}
	}, [label, name]);
	return site === undefined ? (
		<Empty icon="sites" title={t.sites.notFound} action={<a href={href("sites")}>{t.sites.all}</a>}>
			{t.sites.notFoundHint}
		</Empty>
	) : (
		<Page key={last.current.visit} signed={site} />
	);
}

function Page({ signed }: { signed: Site }): ReactElement {
	const t = useText();
	const { data, error } = useLiveSites(signed.label);
	const site = withStates(signed, error === undefined ? data?.[0] : undefined);
	const health = healthOf(site);
	const customer = useSiteCustomer()(site);
	const outage = outageIn(useStatus().data?.problems);
	const who = useWhoami().data;
	const wanted = useRoute().query.get("host");
	const host = site.hosts.find((h) => h.name === wanted);
	const here = (d: { site: string }): boolean => d.site === site.name;
	const count = site.members + (useAgentless().data?.filter(here).length ?? 0) + devicesOf(useDeviceSetSources().data?.filter(here));
	const [renaming, setRenaming] = useState(false);
	return (
		<div className="page">
			<PageHead
				title={<Name>{shortSite(site.name, customer)}</Name>}
				sub={
					<span className="bar">
						<a href={href("sites")}>{t.sites.all}</a>
						<CustomerLink label={customer} />
						{health && <StateBadge state={health} />}
						<Name>{site.domain}</Name>
						<a href={hrefWith("devices", { site: site.name })}>{t.devices.shown(count, count)}</a>
					</span>
				}
				actions={
					<EditButton icon="pencil" onClick={() => setRenaming(true)}>
						{t.sites.rename}
					</EditButton>
				}
			/>
			{outage && (
				<Note tone="warn">
					<strong>{problemWords(outage, t)[0]}.</strong> {t.sites.outage}
				</Note>
			)}
			{/* "not found" is a rename that the records are about to show. */}
			{error !== undefined && problemOf(error).kind !== "not found" && <Fault error={error} />}
			<Gateways site={site} />
			{who?.technician && <Topology site={site} />}
			{health && (
				<>
					<Hosts site={site} />
					{host && who?.technician && <HostSources key={host.name} host={hostName(site, host)} />}
					{who?.admin && site.gateways.length > 0 && site.routes.length > 0 && <Discovered site={site} />}
					<Routes site={site} />
					{site.gateways.length > 0 && <Clients site={site} />}
					<Exit site={site} />
				</>
			)}
			{renaming && <Rename site={site} close={() => setRenaming(false)} />}
		</div>
	);
}

function Rename({ site, close }: { site: Site; close: () => void }): ReactElement {
	const t = useText();
	const [name, setName] = useState(shortSite(site.name, useSiteCustomer()(site)));
	// Without a gateway there may be nothing to recognise it by.
	const follow = (renamed: Site): void => {
		if (renamed.gateways.length === 0) {
			location.replace(href("sites", renamed.label));
		}
	};
	return (
		<EditDialog site={site} title={t.sites.renameTitle} edit={{ case: "rename", value: name.trim() }} saved={follow} close={close}>
			<TextField label={t.common.name} note={t.sites.renameNote} value={name} set={setName} required autoFocus />
		</EditDialog>
	);
}
