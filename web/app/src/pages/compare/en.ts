export const en = {
	compare: {
		title: "Compare machines",
		sub: (n: number) => `Up to ${n} machines in the same charts.`,
		find: "Find a machine…",
		add: (name: string) => `Add ${name}`,
		remove: (name: string) => `Remove ${name}`,
		none: "Add the machines you want to compare",
		full: "Remove a machine to add another.",
	},
};

export type Words = typeof en;
