import { type ReactElement, useId } from "react";
import { useDevices } from "../../api/queries";
import { belongsTo } from "../../lib/customer";
import { TextField } from "../../ui/parts";

/** A field for one member. It suggests those that may hold a customer's backups: theirs, and those of no customer. */
export function MachineField({ customer, ...field }: { label: string; note?: string; customer: string; value: string; set: (name: string) => void }): ReactElement {
	const list = useId();
	const found = useDevices().data?.filter((d) => !d.revoked && d.name.includes(field.value) && (d.customer === "" || belongsTo(customer, d.customer)));
	return (
		<>
			<TextField {...field} list={list} required />
			<datalist id={list}>
				{found?.slice(0, 50).map((d) => (
					<option key={d.id} value={d.name} />
				))}
			</datalist>
		</>
	);
}
