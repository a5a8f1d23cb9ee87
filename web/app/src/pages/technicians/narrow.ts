import type { Device, Technician } from "../../gen/local_pb";
import { belongsTo } from "../../lib/customer";

/** The admins, the technicians that are named as working at the customer, and those whose own machine is the customer's. */
export function techniciansOf<T extends Pick<Technician, "name" | "node" | "admin" | "revoked">>(technicians: T[], code: string, members: Pick<Device, "id" | "customer">[], working: string[]): T[] {
	const theirs = new Set(members.filter((d) => belongsTo(code, d.customer)).map((d) => d.id));
	return technicians.filter((x) => theirs.has(x.node) || (!x.revoked && (x.admin || working.includes(x.name))));
}
