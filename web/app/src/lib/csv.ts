/** A spreadsheet would evaluate a cell that begins so. */
const formula = /^\s*[=+\-@]/;

/** Rows as CSV with a byte-order mark, by which spreadsheets know UTF-8. Text stays text. */
export function csvOf(rows: string[][]): Uint8Array {
	const quote = (cell: string): string => `"${formula.test(cell) ? "'" : ""}${cell.replaceAll('"', '""')}"`;
	return new TextEncoder().encode(`\ufeff${rows.map((row) => `${row.map(quote).join(",")}\r\n`).join("")}`);
}
