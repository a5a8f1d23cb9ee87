import type { ReactElement } from "react";
import { customerName, useCustomers } from "../api/customers";
import { customerCode } from "../lib/customer";
import { useText } from "../text";
import { TextField } from "./parts";
import { Select } from "./Select";

/**
 * Chooses a customer by name, and gives its code. none names the empty choice. Where free is set, a mesh
 * without declared customers gets a field for any label; otherwise one without customers gets no field.
 * mixed is shown while several machines' customers differ. Without a value, somebody has to choose.
 */
export function CustomerField(props: { value: string | undefined; set: (code: string) => void; label?: string; note?: string; none?: string; free?: boolean; mixed?: string }): ReactElement | null {
	const t = useText();
	const { value = "", set, note, label = t.customers.one, none = t.customers.own } = props;
	const list = useCustomers().data;
	if (props.free && !list?.boundaries) {
		return <TextField {...{ label, note, value, set }} placeholder={props.mixed} />;
	}
	const code = customerCode(value);
	const options = (list?.customers ?? []).map((c): [string, string] => [c.code, customerName(c)]).sort((a, b) => a[1].localeCompare(b[1]));
	if (code !== "" && !options.some(([known]) => known === code)) {
		options.push([code, value]);
	}
	const mixed: [string, string][] = props.mixed === undefined ? [] : [["*", props.mixed]];
	return options.length === 0 ? null : <Select {...{ label, note, set }} value={mixed[0]?.[0] ?? (props.value === undefined ? undefined : code)} options={[...mixed, ["", none], ...options]} />;
}
