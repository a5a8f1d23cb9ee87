/** The pixels that a column's content needs. */
export interface ColumnNeed {
	/** The widest part that cannot wrap, such as a word or a button. */
	word: number;
	/** The widest cell, if it is set on one line. */
	line: number;
	/** The median of the cells, if they are set on one line. */
	usualLine: number;
}

/**
 * How a table's rows are set. In "columns" all cells stand side by side. In "headed" the first cell
 * has a line of its own above the other columns. In "stacked" the cells flow, each below its label.
 */
export interface TableLayout {
	name: "columns" | "headed" | "stacked";
	/** The value of grid-template-columns. */
	tracks: string;
}

/** The pixels between two columns, as tables.css sets them. */
const gap = 16;
/** Text of up to this many pixels does not wrap. */
const shortText = 130;
/** A narrower column would set long text one word to a line. */
const narrowestLongText = 170;
/** The first column names the row, often beside a check box and a dot, so its text wraps later. */
const shortName = 220;
/** Longer text wraps, although there might be room. */
const widestText = 480;
/** A longer word is no word, but a key or a path, and may be broken. */
const widestWord = 260;

/** Returns the first layout in which all content can be read within room pixels. */
export function tableLayout(needs: ColumnNeed[], room: number): TableLayout {
	const least = needs.map(({ word, line }, i) => {
		const forWord = Math.min(word, widestWord);
		const forTwoLines = Math.min(Math.ceil(0.75 * line), narrowestLongText);
		return Math.min(line, Math.max(i === 0 ? shortName : shortText, forWord, forTwoLines));
	});
	if (rowWidth(least) <= room) {
		return { name: "columns", tracks: tracks(needs, least, room) };
	}
	// A number or a badge is not worth a line of its own.
	const firstIsText = (least[0] ?? 0) >= shortText;
	if (firstIsText && rowWidth(least.slice(1)) <= room) {
		return { name: "headed", tracks: tracks(needs.slice(1), least.slice(1), room) };
	}
	return { name: "stacked", tracks: "none" };
}

const rowWidth = (widths: number[]): number => widths.reduce((sum, width) => sum + width, gap * (widths.length - 1));

/** Shares out the room beyond the least widths: first to the usual cells, and then to the widest. */
function tracks(needs: ColumnNeed[], least: number[], room: number): string {
	const usualLines = needs.map((need) => need.usualLine);
	const widestLines = needs.map((need) => need.line);
	const widths = widened(widened(least, usualLines, room), widestLines, room);
	return widths.map((width) => `minmax(${width}px, ${width}fr)`).join(" ");
}

/** Widens the columns towards the wanted widths, up to the highest common limit with which they fit. */
function widened(widths: number[], wanted: number[], room: number): number[] {
	for (let limit = widestText; limit > shortText; limit -= 10) {
		const wider = widths.map((width, i) => Math.max(width, Math.min(wanted[i] ?? 0, limit)));
		if (rowWidth(wider) <= room) {
			return wider;
		}
	}
	return widths;
}
