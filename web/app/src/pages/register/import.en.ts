/** What a remark of the node is about: its cell's text and its column's heading. */
type Say = (text: string, column: string) => string;

export const en = {
	importing: {
		title: (file: string, table: string) => `Import ${file} into ${table}`,
		reading: "Reading the file …",
		tooLarge: (mb: number) => `The file has more than ${mb} MB. Split it, or copy only the list into a new file.`,
		verb: "Import",
		undo: "Undo the import",
		progress: (done: string, total: string) => `${done} of ${total} rows are written.`,
		imported: "The file is imported.",
		stopped: "The import has stopped half-way. Importing again adds only what is missing.",
		undone: "The import is undone.",
		nothing: "This file changes nothing.",
		counts: { added: "New", changed: "Changed", unchanged: "Unchanged", merged: "Merged lines", heldBack: "Held back", totalProblems: "Problems" },
		sheet: "Sheet",
		customer: "Customer of the lines that name none",
		choose: "Choose …",
		dates: "Order in dates",
		dmy: "Day first: 03/04 is 3 April",
		mdy: "Month first: 03/04 is March 4",
		currency: "Currency",
		currencyNote: "A code such as EUR or USD",
		columns: "Columns",
		targets: {
			extra: "Extra field",
			"-": "Leave out",
			secret: "Left out: passwords or keys",
			customer: "Customer",
			id: "Row ID",
			currency: "Currency",
			first_name: "First name",
			last_name: "Last name",
		},
		changes: "Changed rows",
		additions: "New rows",
		vendors: "New vendors",
		problems: "Cells that are not imported",
		held: "Lines that are held back",
		skipped: "Lines that are skipped",
		line: (n: number) => `Line ${n}`,
		together: (lines: string) => `Lines ${lines} belong together.`,
		more: (n: string) => `and ${n} more`,
		/** By the codes of remarks. One that has none here is shown as the node says it. */
		questions: {
			dates: (text) => `The file does not settle whether the day or the month comes first in dates such as ${text}.`,
			currency: (text) => `The file does not name the currency of amounts such as ${text}.`,
			columns: () => "Choose the column that has the names of the rows.",
			customer: () => "Choose the customer whose rows these are.",
		} as Record<string, Say>,
		remarks: {
			"other-sheets": (text) => `The workbook has other lists, which are not read: ${text}.`,
			unread: (_, column) => `The column “${column}” may bear on cost, term, renewal, state or holder, but is only kept as text. Choose its field if it has one.`,
			remark: (_, column) => `The column “${column}” is read without regard to the remark in its heading. Make it an extra field if that is wrong.`,
			"title-name": (_, column) => `The column “${column}” is read as the name. Make it an extra field if it is the holder's job title.`,
			"all-held": (code, column) =>
				`Every line is held back, so nothing is imported. ${
					code === "customer" && column !== ""
						? `Add the customer, or leave the column “${column}” out if it names your own firm.`
						: "Correct the lines as their remarks say, and drop the file again."
				}`,
			customer: () => "There is no such customer whose register you may write. Add the customer, or leave the column out if it names your own firm.",
			"has-holder": () => "Somebody has this component, so it is not in stock. If it is back, clear its holder first.",
			"on-loan": () => "A loan decides this value. Take the loan's next step on the page Loans.",
		} as Record<string, Say>,
	},
};
