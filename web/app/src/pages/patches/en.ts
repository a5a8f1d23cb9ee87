import { are } from "../../text/en.jobs";
import { s } from "../../text/en.plural";

const machines = (n: number): string => `${n} machine${s(n)}`;

export const en = {
	patches: {
		sub: "Which updates are waiting where, and what has been installed.",
		tabs: { machines: "By machine", updates: "By update", programs: "Programs", history: "History" },
		filter: "Filter…",
		security: "Security",
		urgency: "Urgency",
		urgencies: { critical: "Critical", high: "High", medium: "Medium", low: "Low" },
		where: "Waiting on",
		lists: "Last checked",
		rebootRequired: "reboot needed",
		stale: "not checked for a week",
		oldKernels: (n: number) => `${n} old kernel${n === 1 ? "" : "s"}`,
		installAll: (n: number) => `Update all (${n})`,
		schedule: "Schedule updates",
		installChosen: (n: number) => `Update selected (${n})`,
		noAccess: (n: number) => `${machines(n)} that you have no access to ${are(n)} not shown.`,
		doubtful: (n: number) => `More may be waiting: the list of updates is missing, old or incomplete on ${machines(n)}.`,
		noSecurityUpdates: "No machine misses a security update",
		noMachines: "No machines to show",
		none: "No updates are waiting",
		noneKnown: "No updates are known",
		programsUnknown: (n: number) => `More programs may be outdated on ${machines(n)}.`,
		oldestCheck: "Oldest check:",
		noPrograms: "No program is outdated",
		noWindows: "Only Windows machines report programs",
		lastDays: "The last 30 days",
		noHistory: "No job has changed packages in this time",
	},
};

export type Words = typeof en;
