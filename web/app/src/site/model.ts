import type { Device } from "../gen/local_pb";
import type { AccessChange } from "../gen/records_pb";
import type { Host, Route, Site } from "../gen/site_pb";
import { customerCode } from "../lib/customer";
import { href } from "../lib/router";
import type { Text } from "../text";
import { rightWord } from "../text/rights";
import type { Tone } from "../ui/parts";

/** The site that an address names. If none has that name any more, the one that took over what `last` had. */
export function siteOf(sites: Site[], name: string, last?: Site): Site | undefined {
	const wanted = name.toLowerCase();
	const marks = (s: Site): string[] => [...s.gateways.map((g) => g.id), ...s.routes.map((r) => r.virtual)];
	const known = new Set(last && marks(last));
	return sites.find((s) => s.label === wanted || s.name.toLowerCase() === wanted) ?? sites.find((s) => marks(s).some((m) => known.has(m)));
}

/** Tells the label of a site's customer: that of its gateways, or else the one that all its members have. */
export function customerOfSites(members: readonly Pick<Device, "id" | "site" | "customer" | "revoked">[]): (site: Site) => string {
	const byId = new Map(members.map((d) => [d.id, d.customer]));
	const bySite = new Map<string, string>();
	for (const { site, customer } of members.filter((d) => !d.revoked)) {
		bySite.set(site, customerCode(bySite.get(site) ?? customer) === customerCode(customer) ? customer : "");
	}
	return (site) => byId.get(site.gateways[0]?.id ?? "") ?? bySite.get(site.name) ?? /^([a-z0-9-]+)\//.exec(site.name)?.[1] ?? "";
}

/** What sessions call a host. */
export const hostName = (site: Site, host: Host): string => `${host.name}.${site.label}`;

/** A device's name has no dot. */
export const isHost = (name: string): boolean => name.includes(".");

/** The address of a host's row; undefined for a device. */
export function hostPage(name: string): string | undefined {
	const [host = "", site] = name.split(".");
	return site === undefined ? undefined : `${href("sites", site)}?${new URLSearchParams({ host })}`;
}

export const allows = (verbs: readonly string[] | undefined, ...wanted: string[]): boolean =>
	verbs?.some((v) => wanted.includes(v.split(" ")[0] ?? "")) ?? false;

export type Health = "ready" | "degraded" | "no-lan" | "offline" | "expired" | "no-access" | "no-gateway" | "unknown";

/** A site is only called down when every gateway is known to be. */
export function healthOf({ gateways, routes, hosts, exit }: Site): Health | undefined {
	if (gateways.length === 0) {
		return routes.length + hosts.length > 0 || exit !== undefined ? "no-gateway" : undefined;
	}
	if (gateways.every((g) => g.state === "ready" && g.troubles.length === 0)) {
		return "ready";
	}
	const some = (state: string): boolean => gateways.some((g) => g.state === state);
	if (some("ready") || routes.some((r) => r.servedBy !== "")) {
		return "degraded";
	}
	return (["unknown", "no-access", "no-lan", "expired", "offline"] as const).find(some) ?? "unknown";
}

/** The tone of a site's health, a gateway's state or a client's. */
export function toneOfState(state: string | undefined): Tone {
	switch (state) {
		case "ready":
		case "connected":
			return "ok";
		case "degraded":
		case "expired":
			return "warn";
		case "no-lan":
		case "offline":
		case "no-gateway":
			return "bad";
		default:
			return "off";
	}
}

/** The signed site with the states of the last live answer, which may be older than the records. */
export function withStates(site: Site, live: Site | undefined): Site {
	const servers = new Map(live?.routes.map((r) => [r.prefix, r.servedBy]));
	return {
		...site,
		gateways: site.gateways.map((g) => live?.gateways.find((l) => l.id === g.id) ?? g),
		routes: site.routes.map((r) => ({ ...r, servedBy: servers.get(r.prefix) ?? "" })),
	};
}

/** A grant that lets admins use these routes and the hosts in them. */
export function grantFor(routes: Pick<Route, "name">[]): string {
	const names = [...new Set(routes.map((r) => JSON.stringify(r.name)))].join(", ");
	return `{"src": ["role:admin"], "dst": [${names}], "ip": ["*"], "verbs": ["*"], "users": ["*", "root"]}`;
}

/** A line for each person or machine that gains rights, and for each that loses some. */
export function accessLines(changes: AccessChange[], t: Text): string[] {
	const rights = new Map<string, string[]>();
	for (const { who, right, ip, lost } of changes) {
		const head = lost ? t.sites.loses(who) : t.sites.gains(who);
		rights.set(head, [...(rights.get(head) ?? []), ip && right === "*" ? t.sites.allPorts : rightWord(right, t)]);
	}
	return [...rights].map(([head, list]) => `${head} ${list.join(", ")}`);
}
