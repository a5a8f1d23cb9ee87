import type { ReactElement } from "react";
import { useListedWith } from "../api/agentless";
import { useCustomer } from "../lib/customer";
import { deviceOf } from "../lib/named";
import { changeQuery, useRoute } from "../lib/router";
import { Chip } from "../ui/Chip";
import type { Scope } from "./queries";

/** The scope of a list: the device that the address names, whoever's it is, or else the customer of the switch. */
export function useScope(): Scope {
	const customer = useCustomer();
	const id = useRoute().query.get("device") ?? undefined;
	const name = deviceOf(useListedWith(id === undefined ? [] : [id]), id)?.name;
	return id === undefined ? { customer } : { customer: "", device: { id, name: name ?? id } };
}

export function DeviceChip({ scope }: { scope: Scope }): ReactElement | null {
	return scope.device === undefined ? null : <Chip label={scope.device.name} clear={() => changeQuery({ device: undefined })} />;
}
