/** What the Mesh page shows while the switch has chosen the customer with a code. */
import type { Device } from "../../gen/local_pb";
import { belongsTo } from "../../lib/customer";

type Member = Pick<Device, "id" | "customer">;

/** The provider's own controllers, on which every customer depends, and those at this customer. */
export function controllersOf<T extends { id: string }>(controllers: T[], code: string, members: Member[]): T[] {
	const atOthers = new Set(members.filter((d) => d.customer !== "" && !belongsTo(code, d.customer)).map((d) => d.id));
	return controllers.filter((c) => !atOthers.has(c.id));
}
