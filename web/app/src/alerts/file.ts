import type { ReceiversFile, ReceiversItem } from "../gen/receivers_pb";
import { belongsTo } from "../lib/customer";

/** The keys of a receiver, a route or the rest of the file. A list has one value a line. */
export type Fields = Record<string, string>;

/** A change of one item. Without an id it adds one. */
export interface Edit {
	section: "receivers" | "routes" | "";
	id?: string;
	fields?: Fields;
	remove?: boolean;
}

export const itemsOf = (file: ReceiversFile | undefined, section: Edit["section"]): ReceiversItem[] => file?.items.filter((i) => i.section === section) ?? [];

export const valuesOf = (list: string | undefined): string[] => (list ?? "").split("\n").filter(Boolean);

/** The keys that differ. The node leaves all others as they are written, with their comments. */
export const changed = (before: Fields, after: Fields): Fields => Object.fromEntries(Object.entries(after).filter(([key, value]) => value !== (before[key] ?? "")));

/** Whether a route can match an alert of a customer; "" is any. */
export function reaches(route: ReceiversItem, code: string): boolean {
	const [customers, sites] = [valuesOf(route.fields.customer), valuesOf(route.fields.site)];
	const ofAnother = (site: string): boolean => site.includes("/") && !site.startsWith(`${code}/`);
	return code === "" || (customers.length > 0 ? customers.some((label) => belongsTo(code, label)) : sites.length === 0 || !sites.every(ofAnother));
}

export const routesTo = (file: ReceiversFile | undefined, receiver: string): ReceiversItem[] => itemsOf(file, "routes").filter((r) => valuesOf(r.fields.to).includes(receiver));

/** Whether all the receivers of a route get tickets in place of alerts. */
export const isForTickets = (file: ReceiversFile | undefined, route: ReceiversItem): boolean =>
	valuesOf(route.fields.to).every((name) => itemsOf(file, "receivers").some((r) => r.id === name && r.fields.tickets));
