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
		devicesUp: "Machines online",
		ofTotal: (n: number) => `of ${n}`,
		controllersUp: "Controllers online",
		leads: (name: string) => `Leader: ${name}`,
		noLeader: "No leader",
		waiting: "Waiting for approval",
		sessions: "Active sessions",
		next: "Next steps",
		direct: "Direct connections",
		viaMember: (n: number) => `${n} relayed`,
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
		by: {
			site: "Health by site",
			customer: "Health by customer",
		},
		noneIdle: "No online machine averages under 50 % CPU.",
	},
	agentless: {
		up: "Agentless online",
		deviceSetUp: { sensor: "Sensors online", vm: "Virtual machines online" },
		yours: (n: number) => `You have access to ${n} device${s(n)} without an agent`,
		begin: "Monitor a switch, printer or service",
		beginHint: "Add a source for what cannot run warren.",
	},
	hosts: {
		yours: (n: number) => `You have access to ${n} LAN host${s(n)}`,
	},
	alerts: {
		pendingCount: (n: number) => `${n} pending`,
	},
};

export type Words = typeof en;
