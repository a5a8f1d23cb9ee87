export const en = {
	compare: {
		title: "Compare devices",
		sub: (n: number) => `Up to ${n} devices in the same charts.`,
		find: "Find a device…",
		add: (name: string) => `Add ${name}`,
		remove: (name: string) => `Remove ${name}`,
		none: "Add the devices you want to compare",
		full: "Remove a device to add another.",
	},
};

export type Words = typeof en;
