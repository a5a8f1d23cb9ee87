import type { ReactElement } from "react";
import { useWhoami } from "../../api/queries";
import type { Gateway, Site } from "../../gen/site_pb";
import { href } from "../../lib/router";
import { millis } from "../../lib/time";
import { InviteGateway, StateBadge } from "../../site/parts";
import { problemWords } from "../../text/problem";
import { word } from "../../text/word";
import { Icon } from "../../ui/Icon";
import { Badge, Card, Name, Note } from "../../ui/parts";
import { pathWord } from "../../ui/Path";
import { useText } from "./text";

const lansDrawn = 3;

/** The way from this machine through each gateway to the LANs, and what is wrong on it. */
export function Gateways({ site }: { site: Site }): ReactElement {
	const t = useText();
	const w = t.sites;
	const who = useWhoami().data;
	if (site.gateways.length === 0) {
		return (
			<Card title={w.gateways}>
				<div className="stack">
					<p className="dim">{w.noGateway}</p>
					{who?.admin && <InviteGateway />}
				</div>
			</Card>
		);
	}
	return (
		<Card title={w.gateways}>
			<div className="stack">
				<div className="site-map">
					<div className="site-box">
						<span className="with-dot">
							<Icon name="devices" />
							<Name>{who?.name ?? ""}</Name>
						</span>
						<span className="dim small">{t.overview.thisNode}</span>
					</div>
					<ul>
						{site.gateways.map((g) => (
							<Lane key={g.id} gateway={g} serves={site.routes.some((r) => r.servedBy === g.name)} routed={site.routes.length > 0} />
						))}
					</ul>
					<div className="site-box">
						<span className="with-dot">
							<Icon name="network" />
							LAN
						</span>
						{site.routes.slice(0, lansDrawn).map((r) => (
							<Name key={r.prefix} className="mono small dim">
								{r.prefix}
							</Name>
						))}
						{site.routes.length > lansDrawn && <span className="dim small">{t.edit.more(site.routes.length - lansDrawn)}</span>}
						{site.routes.length === 0 && <span className="dim small">{w.noRoute}</span>}
					</div>
				</div>
				{site.gateways.map((g) => (
					<Troubles key={g.id} gateway={g} />
				))}
			</div>
		</Card>
	);
}

function Lane({ gateway: g, serves, routed }: { gateway: Gateway; serves: boolean; routed: boolean }): ReactElement {
	const t = useText();
	const w = t.sites;
	const wire = (broken: boolean): string => `site-wire ${serves ? "ok" : broken ? "bad" : ""}`;
	const path = g.state === "offline" ? "none" : g.path;
	return (
		<li>
			<div className={wire(g.state === "offline")}>
				<span>
					{path !== "" && pathWord(path, t)}
					{g.rttMs > 0 && ` · ${millis(g.rttMs, t.common.decimal)}`}
				</span>
				<span>{g.publicAddress !== "" && <Name>{`${w.uplink} ${g.publicAddress}`}</Name>}</span>
			</div>
			<div className={`site-box ${serves ? "serves" : ""}`}>
				<a className="with-dot" href={href("devices", g.id)}>
					<Icon name="gateway" />
					<Name>{g.name}</Name>
				</a>
				<span className="bar">
					{serves && <Badge tone="ok">{w.serving}</Badge>}
					{g.state === "ready" && routed ? !serves && <Badge>{w.standby}</Badge> : <StateBadge state={g.state} />}
					{g.mode !== "" && <Name className="dim small">{word(w.modes, g.mode)}</Name>}
				</span>
			</div>
			<div className={wire(g.state === "no-lan")} />
		</li>
	);
}

function Troubles({ gateway: g }: { gateway: Gateway }): ReactElement {
	const t = useText();
	return (
		<>
			{g.troubles.length === 0 && Object.hasOwn(t.sites.advice, g.state) && (
				<Note tone={g.state === "no-access" ? undefined : "warn"}>{t.sites.advice[g.state]?.(g.name)}</Note>
			)}
			{g.troubles.map((trouble, i) => {
				const [what, next] = problemWords(trouble, t);
				return (
					<Note key={i} tone="warn">
						<strong>
							{t.sites.reports(g.name)} <bdi>{what}</bdi>
						</strong>
						<div>
							<bdi>{next}</bdi>
						</div>
					</Note>
				);
			})}
		</>
	);
}
