import { s } from "../../text/en.plural";

export const en = {
	owner: {
		title: "This machine is yours",
		sub: (mesh: string) => `It is a member of the mesh ${mesh}. Here you see who can do what on it, and you can leave at any time.`,
		now: "Right now",
		nobody: "Nobody is connected",
		nobodyHint: "When somebody opens a session, it appears here immediately and you can end it.",
		who: "Who can do what",
		whoNone: "Nobody can do anything on this machine. Other members can see whether it is online.",
		log: "Recent activity",
		verbs: "Allowed",
		leaveTitle: "Leave the mesh?",
		leaveCount: (n: number) =>
			`This deletes the machine's keys permanently${n === 0 ? "" : `, ends ${n} active session${s(n)}`} and stops the node. To come back, you need a new invite.`,
		left: "This machine has left the mesh",
		leftHint: "Its keys are deleted and its node has stopped. You can close this page.",
		logElsewhere: "Every session is recorded in the mesh's audit log, signed by this machine. Ask an admin to see it.",
		logNone: "No sessions recorded yet.",
		stop: "End all sessions",
		stopTitle: "End all sessions on this machine?",
		stopWhat: (n: number) => `This ends ${n} active session${s(n)} immediately.`,
		stopped: "All sessions ended",
		leave: "Leave the mesh",
		leaveWhat: "You need nobody's permission. The machine's keys are deleted, and other members can no longer reach it.",
		seen: "What others can see",
		seenWhat:
			"The machine's name, system, version and addresses, and whether it is online. Your screen, but only while you agree to share it. Never your files, your other programs or your internet traffic.",
	},
	sharing: {
		title: "System details",
		question: "Share these system details?",
		states: {
			notAsked: "your choice",
			on: "shared",
			off: "not shared",
		},
		what: {
			notAsked: "They tell technicians whether this machine is up to date and protected. Nothing is sent unless you agree, and you can stop at any time. This is the whole list:",
			on: "Technicians who have access to this machine can see these details. This is the whole list:",
			off: "Technicians see only that you do not share them. If you did, this would be the whole list:",
		},
		share: "Share",
		decline: "Do not share",
		stop: "Stop sharing",
		lastSent: "Last sent",
	},
};

export type Words = typeof en;
