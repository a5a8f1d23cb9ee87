export const en = {
	sessions: {
		title: "Sessions",
		live: "Active",
		history: "History",
		empty: "No active sessions",
		emptyHint: "Sessions to and from this machine appear here while they are open.",
		noHistory: "No sessions recorded yet",
		noHistoryHint: "Each session appears here once the controllers have recorded it.",
		refused: "denied",
	},
};

export type Words = typeof en;
