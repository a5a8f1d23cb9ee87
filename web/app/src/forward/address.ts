import type { Forward } from "../gen/forward_pb";
import type { Listener } from "../gen/inventory_pb";

/** A port of a device, and how a browser speaks to it. An empty host is the device's localhost. */
export interface Target {
	host: string;
	port: number;
	https: boolean;
}

export const likelyHttps = (port: number): boolean => port % 1000 === 443 || port === 5001 || port === 8006;

export const hostPort = (host: string, port: number): string => `${host.includes(":") ? `[${host}]` : host}:${port}`;

/** Ports whose standard services are not web servers. */
const otherServices = new Set([21, 22, 23, 25, 53, 110, 111, 139, 143, 389, 445, 465, 587, 636, 993, 995, 2049, 3306, 3389, 5355, 5432, 5900, 6379]);
const viaLocalhost = new Set(["", "0.0.0.0", "::", "127.0.0.1", "::1"]);

/** The listeners that may serve a web page, each once, by port. */
export function targetsOf(listeners: Pick<Listener, "protocol" | "address" | "port" | "program">[]): (Target & { program: string })[] {
	const targets = listeners
		.filter((l) => l.protocol === "tcp" && l.program !== "warren" && !otherServices.has(l.port))
		.map(({ address, port, program }) => ({ host: viaLocalhost.has(address) ? "" : address, port, https: likelyHttps(port), program }));
	return [...new Map(targets.map((x) => [hostPort(x.host, x.port), x])).values()].sort((a, b) => a.port - b.port);
}

/** Where the browser finds a forwarded page. */
export const pageUrl = (f: Pick<Forward, "bind" | "port">, https: boolean): string => `${https ? "https" : "http"}://${hostPort(f.bind, f.port)}/`;

/** A loopback address for one page alone, since cookies ignore ports. It is outside 127.0.0.0/16, where other programs listen. */
export function ownAddress(random = crypto.getRandomValues(new Uint8Array(3))): string {
	return [127, ...random.map((n) => 1 + (n % 254))].join(".");
}
