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
		places: { backups: "Open Backups", secrets: "Open Secrets", technicians: "Open Technicians", jobs: "Open Jobs", runbooks: "Open the runbooks", people: "Open the list of people", components: "Open the components" },
		made: (when: string) => `As of ${when}.`,
	},
};
