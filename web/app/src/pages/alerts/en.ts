export const en = {
	alerts: {
		count: (firing: number, pending: number) => `${firing} firing, ${pending} pending`,
		nonePending: "No alerts are pending",
		noneResolved: "No alerts were resolved in the last 24 hours",
		kinds: {
			acknowledgement: "Acknowledged",
			silence: "Silenced",
			maintenance: "Maintenance",
		},
		untilResolved: "until it is resolved",
		end: "End now",
		noSilences: "Nothing is silenced",
		noSilencesHint: "Acknowledgements, silences and maintenance windows are listed here until they end.",
		lacksNeeded: (names: string) => `Your rule file lacks newer default rules that would watch your devices: ${names}.`,
		lacks: (names: string) => `These newer default rules are not in your file: ${names}.`,
		lacksHint: "To decline one, name it in a comment. To add one, copy it from",
		defaultRules: "Default rules",
		ownRules: (revision: number, author: string) => `Revision ${revision}, signed by ${author}`,
	},
};

export type Words = typeof en;
