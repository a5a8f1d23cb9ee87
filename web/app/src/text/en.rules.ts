import type { Told } from "./en.said";

/** What an alert of a default rule says, by the rule's name. value is what its expression gave. */
export type Rules = Record<string, (device: string, thing: string, value: number) => Told>;

/** The rules are written in English. Only their word for a machine that is down differs from the pages'. */
export const rules: Rules = {
	MachineDown: (device) => [`${device} is offline`, "Check that it is switched on and connected to the network."],
};
