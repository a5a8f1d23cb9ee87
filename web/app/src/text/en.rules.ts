import type { Told } from "./en.said";

/** What an alert of a default rule says. value is what its expression gave. */
export type RuleSentence = (device: string, thing: string, value: number) => Told;

const offline: RuleSentence = (device) => [`${device} is offline`, "Check that it is switched on and connected to the network."];

/** The rules are written in English. Only their word for a machine that is down differs from the pages'. */
export const rule = (name: string): RuleSentence | undefined => (name === "MachineDown" || name === "DeviceDown" ? offline : undefined);
