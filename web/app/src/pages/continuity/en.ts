export const en = {
	continuity: {
		sub: "What to do on a bad day, put together from the register. It opens without a network.",
		print: "Print",
		save: "Save as file",
		site: "Site",
		allSites: "All sites",
		gaps: "Gaps",
		missing: "What is missing",
		remedy: "What to do",
		row: "Open in the register",
		backups: "Open Backups",
		made: (when: string) => `As of ${when}.`,
	},
};
