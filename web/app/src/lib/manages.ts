import type { WhoamiResponse } from "../gen/console_pb";
import type { Device } from "../gen/local_pb";
import type { Text } from "../text";
import { belongsTo } from "./customer";

type Who = Pick<WhoamiResponse, "admin"> & Partial<Pick<WhoamiResponse, "mandates">> & { serviceAccount?: boolean };

/** Whether somebody is an admin, or the manager of the customer with a label. Without a label, any customer will do. */
export function manages(who: Who | undefined, label?: string): boolean {
	return who !== undefined && (who.admin || (who.mandates ?? []).some((m) => label === undefined || belongsTo(m.customer, label)));
}

/** Whether somebody may change and remove a machine. Managers handle plain managed devices only. */
export function managesDevice(who: Who | undefined, d: Pick<Device, "customer" | "role" | "ownership" | "removed">): boolean {
	return Boolean(who?.admin) || (manages(who, d.customer) && d.role === "device" && d.ownership !== "byod" && !d.removed);
}

/** Whether somebody is an admin, a manager or a technician, in a word. */
export function rankWord(who: Who, t: Text): string {
	if (who.admin) {
		return t.common.admin;
	}
	if (who.serviceAccount) {
		return t.common.serviceAccount;
	}
	return manages(who) ? t.common.manager : t.common.technician;
}
