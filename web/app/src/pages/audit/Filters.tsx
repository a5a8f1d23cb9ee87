import type { ReactElement } from "react";
import { useDevices } from "../../api/queries";
import { useTechnicians } from "../../api/queries";
import { useOfCustomer } from "../../lib/customer";
import { useText } from "./text";

export interface Narrowed {
	person: string;
	machine: string;
}

/** Chooses a person and a machine. The node applies them to the whole log, not only to what is shown. */
export function Filters({ value, set }: { value: Narrowed; set: (next: Narrowed) => void }): ReactElement {
	const t = useText();
	const ofCustomer = useOfCustomer();
	const people = useTechnicians().data ?? [];
	const machines = (useDevices().data ?? []).filter((d) => ofCustomer(d.customer) || d.name === value.machine);
	const choice = (key: keyof Narrowed, label: string, all: string, list: { name: string }[]): ReactElement => (
		<select className="input act-choice" aria-label={label} value={value[key]} onChange={(e) => set({ ...value, [key]: e.target.value })}>
			<option value="">{all}</option>
			{[...new Set(list.map((x) => x.name))].map((name) => (
				<option key={name}>{name}</option>
			))}
		</select>
	);
	return (
		<>
			{choice("person", t.audit.person, t.audit.allPeople, people)}
			{choice("machine", t.audit.machine, t.audit.allMachines, machines)}
		</>
	);
}
