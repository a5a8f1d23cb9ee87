export const en = {
	sessions: {
		title: "Sessions",
		live: "Active",
		everywhere: "Who is where",
		nobodyOn: (n: number) => `No sessions on the ${n === 1 ? "one machine" : `${n} machines`} that answered`,
		unknownOn: (n: number, why: string) => `Unknown on ${n === 1 ? "1 machine" : `${n} machines`}: ${why}`,
		play: "Play",
		endedBy: (admin: string) => `ended by ${admin}`,
		unknownWhy: { offline: "offline", silent: "no answer", "no-access": "the policy gives you no access", failed: "an error there" },
		endAnothers: (who: string, device: string) => `The session of ${who} on ${device} ends, with the programs in it. They are told who ended it, and the audit log records it.`,
		join: "Join",
		offeredTo: (name: string) => `offered to ${name}`,
		takeTitle: (who: string) => `Take the terminal of ${who} over?`,
		takeWhat: (who: string, device: string) => `${who} is disconnected from it and told who has it. Its programs on ${device} run on, and the audit log records the change.`,
		endReason: "Reason (optional)",
		history: "History",
		empty: "No active sessions",
		emptyHint: "Sessions to and from this machine appear here while they are open.",
		noHistory: "No sessions recorded yet",
		noHistoryHint: "Each session appears here once the controllers have recorded it.",
		refused: "denied",
	},
};

export type Words = typeof en;
