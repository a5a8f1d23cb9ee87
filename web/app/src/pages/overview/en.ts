import { s } from "../../text/en.plural";

export const en = {
	overview: {
		healthy: "Everything is working",
		notReady: "The node is starting",
		notKnown: "The current status is unknown",
		healthySub: (online: number, total: number) =>
			total === 1
				? "This is the only machine you can reach so far."
				: online === total
				? `All ${total} machines you can reach are online, and the controllers are in sync.`
				: `${online} of ${total} machines you can reach are online, and the controllers are in sync. Laptops may be switched off.`,
		theirMachines: (online: number, total: number) => `${online} of this customer's ${total} machine${s(total)} ${online === 1 ? "is" : "are"} online.`,
		noMachines: "This customer has no machines yet",
		asItWas: "This machine's node is not responding. What you see may be out of date.",
		checked: "Checked",
		alsoWrong: "Other problems",
		next: "Next steps",
		meshHealth: "Health of the mesh",
		online: "Online:",
		kinds: { machines: "machines", agentless: "agentless", sensor: "sensors", vm: "virtual machines", controllers: "controllers" },
		share: (online: number | string, total: number, kind: string) => `${online} of ${total} ${kind}`,
		checking: "Checking…",
		checksUnknown: "The checks could not be made",
		checksFailed: (n: number) => `${n} health check${s(n)} failed`,
		approveJobs: (n: number) => `Review ${n} job${s(n)}`,
		approveJobsHint: "The policy asks for an admin's second signature.",
		decideProposals: (n: number) => `Decide on ${n} proposed job${s(n)}`,
		decideProposalsHint: "Nothing runs until somebody signs it.",
		approveThem: (n: number) => `Approve ${n} machine${s(n)}`,
		approveHint: "Compare the six words before you let a machine join.",
		inviteFirst: "Invite your first machine",
		inviteHint: "Create a link, open it on the machine and compare six words.",
		openTerminal: "Open a terminal",
		openHint: (name: string) => `${name} is online.`,
		quiet: "Nothing to do right now.",
		recent: "Recent activity",
		allAudit: "Audit log",
		revision: "Revision",
		checks: "Health checks",
		allChecksOk: (n: number) => `All ${n} checks passed`,
		otherChecksOk: (n: number) => `The other ${n} checks passed`,
	},
	mine: {
		title: "Your access",
		none: "You have no access yet",
		noneHint: "Nobody has granted you access to a machine. Ask an admin for the machines you look after.",
		more: (n: number) => `${n} more on the Devices page`,
	},
	fleet: {
		connected: "This machine is connected",
		online: "Online",
		offline: "Offline",
		unknown: "Unknown",
		alertCount: "Alerts",
		by: {
			site: "Health by site",
			customer: "Health by customer",
		},
		noneIdle: "No online machine averages under 50 % CPU.",
	},
	agentless: {
		yours: (n: number) => `You have access to ${n} device${s(n)} without an agent`,
		begin: "Monitor a switch, printer or service",
		beginHint: "Add a source for what cannot run warren.",
	},
	hosts: {
		yours: (n: number) => `You have access to ${n} LAN host${s(n)}`,
	},
};

export type Words = typeof en;
