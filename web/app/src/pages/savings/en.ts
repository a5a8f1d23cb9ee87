// The node words the findings and their methods, in the language that the page asks for.
export const en = {
	savings: {
		sub: "Where money and time go, from the register and the last 30 days.",
		print: "Download to print",
		sheet: "Download as CSV",
		overview: "What can be saved",
		counted: "Only recurring costs can be saved. An amount counts where it first appears. What a change itself costs is not included.",
		nothing: "No recurring cost can be saved",
		notKnown: "What can be saved is not known",
		oneOffApart: (amounts: string) => `One-off costs, which are paid and cannot be saved: ${amounts}`,
		paidOnce: (amounts: string) => `${amounts} paid once`,
		countedAbove: "counted above",
		findings: (n: number) => (n === 0 ? "none found" : n === 1 ? "1 finding" : `${n} findings`),
		notJudged: (n: string) => `Not enough data for ${n}`,
		whyNotJudged: "Where there is not enough data, readings are missing, or fields of the register such as category, seats, program, holder or remote days.",
		yearly: (amounts: string) => `${amounts} a year`,
		atLeast: (amounts: string) => `at least ${amounts} a year`,
		unpriced: "saving unknown",
		more: (n: string) => `${n} more are in the download.`,
		decide: "Make a decision",
		decideOn: (name: string) => `Make a decision about ${name}`,
		decision: "Decision:",
	},
};

export type Words = typeof en;
