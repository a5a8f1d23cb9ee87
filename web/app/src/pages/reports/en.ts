export const en = {
	reports: {
		sub: "To print, to open in a spreadsheet, or to send by mail.",
		report: "Report",
		names: {
			health: "Health",
			availability: "Availability",
			inventory: "Inventory",
			changes: "Changes",
		},
		contents: {
			health: "What needs attention on each machine now.",
			availability: "How much of the period each machine was online.",
			inventory: "The hardware and operating system of each machine.",
			changes: "What was installed, removed or changed in the period.",
		},
		days: {
			1: "Last 24 hours",
			7: "Last 7 days",
			30: "Last 30 days",
		},
		format: "Format",
		formats: {
			html: "HTML, for reading and printing",
			csv: "CSV, for spreadsheets",
		},
		download: "Download",
		schedule: "Send on a schedule",
		schedules: "Scheduled reports",
		noSchedules: "No scheduled reports",
		noSchedulesHint: "Any report can go out by mail every day, week or month.",
		noMail: "There is no mail receiver yet",
		replaces: "This replaces the scheduled report with that name.",
		to: "Receiver",
		interval: "Repeat",
		intervals: {
			day: "Every day",
			week: "Every Monday",
			month: "On the first of the month",
		},
		at: "Time of day",
		next: "next",
		deleteWhat: "This report will no longer be sent.",
	},
};

export type Words = typeof en;
