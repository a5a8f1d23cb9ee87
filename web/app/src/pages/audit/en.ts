import { s } from "../../text/en.plural";

export const en = {
	audit: {
		title: "Audit log",
		sub: "Who did what, and when. Nobody can rewrite it unnoticed.",
		filter: "Filter by event, person, machine, reason…",
		export: (n: number) => `Export ${n} record${s(n)}`,
		verify: "Verify",
		verifying: "Verifying…",
		verified: (size: number, by: string) => `All ${size} records are intact, according to ${by} and this machine.`,
		compared: (checkpoints: number, devices: number, notes: number) =>
			`Compared with ${checkpoints} checkpoint${s(checkpoints)} on this machine and ${notes} record${s(notes)} signed by ${devices} machine${s(devices)}.`,
		findings: (n: number) => `${n} contradiction${s(n)} found`,
		excerpt: "The records of the customers that you manage. A controller selects them, and only an admin can verify the log.",
		adminsOnly: "Only admins can read the audit log",
		adminsOnlyHint: "The manager of a customer reads its records. Your active sessions are on the Sessions page.",
		emptyHint: "It starts when a mesh is created.",
		act: "Event",
		target: "Target",
		table: "Records of the audit log, newest first",
		newest: (n: number) => `The latest ${n} records. To see all, run: warren audit`,
		record: (n: number) => `Record ${n}`,
		root: "Root hash",
		person: "Person",
		allPeople: "All people",
		machine: "Machine",
		allMachines: "All machines",
		hashesOnly: (n: number) => `Older records that the log no longer keeps: ${n}. Routine records go first, and the others after a year.`,
		allActs: "All events",
		missing: (n: number) => `${n} earlier record${s(n)} from this machine never arrived.`,
	},
};

export type Words = typeof en;
