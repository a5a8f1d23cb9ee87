import type { Alert } from "../gen/alert_pb";
import { s } from "./en.plural";
import type { Told } from "./en.said";

export const fleet = {
	checking: "Checking for alerts…",
	unchecked: "Alerts cannot be checked",
	uncheckedHint: "New ones appear as soon as a controller answers.",
	notAllChecked: "Not all alert rules have been checked",
	overdue: "The last check was more than ten minutes ago, or a clock is wrong. Run warren doctor on the controllers.",
	unavailable: "Monitoring is not available",
	techniciansOnly: "Only technicians can see alerts",
	silenced: (n: number) => `${n} alert${s(n)} ${n === 1 ? "is" : "are"} silenced`,
	silencedHint: "The cause is still there, but nobody is notified.",
	andMore: (what: string, n: number) => `${what} (and ${n} more like it)`,
	showMore: (n: number) => `Show ${n} more`,
	delete: "Delete",
	deleteTitle: (name: string) => `Delete ${name}?`,
	alerting: "With alerts",
	without: {
		site: "No site",
		customer: "No customer",
	},
	usages: {
		hot: {
			title: "Busiest",
			limit: "CPU over 80 % (15 min)",
		},
		full: {
			title: "Fullest disks",
			limit: "Disk over 80 % full",
		},
		idle: {
			title: "Least busy",
			limit: "CPU under 5 % (1 h)",
		},
	},
};

export const alerts = {
	tabs: {
		firing: "Firing",
		pending: "Pending",
		resolved: "Resolved",
		silences: "Silences",
		receivers: "Receivers",
		rules: "Rules",
	},
	severities: {
		critical: "critical",
		warning: "warning",
		info: "info",
	},
	filter: "Filter by device, site, rule or severity…",
	none: "No alerts are firing",
	noAccess: "You cannot see any device's alerts",
	hidden: (n: number) => `Not included: ${n} device${s(n)} whose alerts you may not read. An admin can give you access.`,
	noneOfYours: "No alerts on the devices you have access to",
	outage: (n: number, names: string) => `${n} machines are offline: ${names}`,
	outageHint: "They are in the same place. Check power and the internet connection there.",
	behindSwitch: (name: string, n: number, names: string) => `The switch ${name} is offline, and ${n} device${s(n)} behind it: ${names}`,
	behindSwitchHint: (name: string) => `Check the power and the uplink of ${name} first.`,
	siteDown: (site: string, n: number, names: string) => `The site ${site} is unreachable, and ${n} devices are offline: ${names}`,
	unpolled: (n: number, names: string) => `${n} devices have no working poller, so their status is unknown: ${names}`,
	leftUnpolled: (n: number) => `${n} device${s(n)} ${n === 1 ? "is" : "are"} left without a poller`,
	started: "Started",
	pending: "pending: fires if it lasts",
	stale: "no fresh reading",
	gone: "no longer present",
	riskAccepted: "risk accepted",
	grouped: "now counted with others",
	matchesSearch: (device: string, search: string): [string, string] => [`${device} matches the search ${search}`, "The page Devices shows what this saved search looks for."],
	affects: (operations: string) => `affects ${operations || "a critical component"}`,
	ticket: "Ticket",
	openRow: "Open in the register",
	/** The words of an alert about the register, where its own will not do. */
	deadline: (_: Alert): Told | undefined => undefined,
	switchedOff: "switched off, not healed",
	noneButOff: "No alerts are firing, but some rules are switched off",
	rulesOff: (names: string) => `Switched off for some or all devices: ${names}.`,
	threshold: (value: string, where: string) => `threshold ${value}, set for ${where}`,
	setFor: { "": "all devices", customer: "this customer", site: "this site", device: "this device" },
	units: { d: "d", h: "h", min: "min" },
	acknowledge: "Acknowledge",
	acknowledged: "Alert acknowledged. It will not be escalated.",
	acknowledgedBy: (name: string) => `Acknowledged by ${name}`,
	silence: "Silence",
	silenceTitle: "Silence this alert?",
	silenceWhat: "The alert stays in the list, but nobody is notified until the silence ends.",
	silenced: "Alert silenced",
	silencedBy: (name: string, until: string) => `Silenced by ${name} until ${until}`,
	duration: "Duration",
	hours: {
		1: "1 hour",
		2: "2 hours",
		4: "4 hours",
		8: "8 hours",
		24: "1 day",
		168: "7 days",
	},
	plan: "Plan maintenance",
	planWhat: "During a maintenance window these devices raise no new alerts, and nobody is notified about them.",
	planned: "Maintenance window saved",
	start: "Start",
	startNote: "Leave this empty to start now.",
	howToChange: "Admins change this with",
};

export const receivers = {
	none: "Nobody is notified of alerts yet",
	noneHint: "Add a receiver to get alerts by mail, chat or webhook.",
	add: "Set up notifications",
	working: "working",
	failing: "failing",
	unused: "nothing sent yet",
	delivered: "Last delivered",
	test: "Send test",
	tested: (name: string) => `Test notification delivered to ${name}`,
};

export const search = {
	selectorNote: "Names, saved searches, tag:…, site:… or customer:…, separated by commas. Or one expression.",
};

export const reports = {
	create: "Create report",
};
