import type { Told } from "./en.said";

/** What an alert of a default rule says. value is what its expression gave. */
export type RuleSentence = (device: string, thing: string, value: number) => Told;

const offline: RuleSentence = (device) => [`${device} is offline`, "Check that it is switched on and connected to the network."];

/** The rules are written in English. Only their word for a machine that is down differs from the pages'. */
export const rule = (name: string): RuleSentence | undefined => (name === "MachineDown" || name === "DeviceDown" ? offline : undefined);

const look = "See what is running in its live view.";
const events = "Read it in the device's events.";

/** The advice of those default rules whose own words name a command. */
export const adviceForConsole: Record<string, string> = {
	SourceDown: "Check the service and the credentials, then test the source.",
	NoPoller: "The page Sources says why.",
	CriticalMessage: events,
	MessageMatched: events,
	SensorSilent: "Check its battery or power, and its radio link. If it is gone for good, choose Forget on its page.",
	SensorDrift: "Compare the two on the sensor's page, and send the setting again.",
	SensorUnusual: "Check the place and the sensor.",
	CheckFailing: "Read its output on the job's page.",
	InventoryUnreadable: "The device's inventory says why.",
	LoginAfterFailures: "Ask the user. If it was somebody else, change the password and examine the machine.",
	MemoryLow: look,
	LoadHigh: look,
	CPUBusy: look,
	SecurityUpdatesPending: "Install them on the page Patches. First release on the machine any that are held back.",
	SecurityUpdatesUnknown: "The page Patches says why.",
	RebootPending: "Reboot it at a convenient time.",
	UnusualLoad: look,
	UnusualTraffic: look,
	UnusualLogins: "See who is logged in.",
	OutlierMemory: look,
	OutlierDiskWrites: look,
	OutlierTraffic: look,
};
