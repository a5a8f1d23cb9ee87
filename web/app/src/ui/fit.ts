import { type ColumnNeed, tableLayout } from "../lib/columns";

/** How long measuring waits for scrolling or typing to pause, in milliseconds. */
const pause = 150;
/** Columns that were fitted to so many rows seldom change, so further rows are painted before they are measured. */
const enoughRows = 20;

/**
 * A ref for a table of the class "fitted", whose rows have the class "row", the heading first. It keeps
 * the columns fitted to their content and to the table's width, by the properties that tables.css reads.
 */
export function fitTable(table: HTMLElement | null): (() => void) | undefined {
	if (table === null) {
		return undefined;
	}
	let needs: ColumnNeed[] = [];
	let needsKey = "";
	let mostRows = 0;
	let timer: number | undefined;

	let width = table.offsetWidth;
	const currentKey = (): string => `${width} ${table.querySelector(".row")?.textContent}`;

	const fit = (): void => {
		const rows = [...table.querySelectorAll<HTMLElement>(".row")];
		const [heading] = rows;
		if (heading === undefined || table.offsetWidth === 0) {
			return;
		}
		// The same columns at the same width only grow, so that filtering, scrolling and live values do not shake them.
		const key = currentKey();
		const earlier = key === needsKey ? needs : [];
		const measured = measure(table, heading, rows);
		needs = measured.needs.map((need, i) => greater(need, earlier[i] ?? need));
		needsKey = key;
		mostRows = Math.max(mostRows, rows.length);
		const layout = tableLayout(needs, measured.room);
		table.dataset.layout = layout.name;
		table.style.setProperty("--tracks", layout.tracks);
	};

	// Measuring costs two layouts, which is too much for each frame of a scroll or each key in a filter.
	const fitLater = (): void => {
		clearTimeout(timer);
		timer = window.setTimeout(() => {
			timer = undefined;
			fit();
		}, pause);
	};
	const contentChanges = new MutationObserver(() => {
		if (mostRows < enoughRows || currentKey() !== needsKey) {
			fit();
		} else if (timer === undefined) {
			fitLater();
		}
	});
	const sizeChanges = new ResizeObserver(() => {
		if (table.offsetWidth !== width) {
			width = table.offsetWidth;
			fit();
		}
	});

	fit();
	contentChanges.observe(table, { subtree: true, childList: true, characterData: true });
	sizeChanges.observe(table);
	table.addEventListener("scroll", fitLater, { capture: true, passive: true });
	return () => {
		clearTimeout(timer);
		contentChanges.disconnect();
		sizeChanges.disconnect();
		table.removeEventListener("scroll", fitLater, { capture: true });
	};
}

function greater(a: ColumnNeed, b: ColumnNeed): ColumnNeed {
	return { word: Math.max(a.word, b.word), line: Math.max(a.line, b.line), usualLine: Math.max(a.usualLine, b.usualLine) };
}

/** Has the browser lay the rows out twice, and returns what each shown column needs and the pixels that a row has for them. */
function measure(table: HTMLElement, heading: HTMLElement, rows: HTMLElement[]): { needs: ColumnNeed[]; room: number } {
	// The widths of each column's cells, the widest first.
	const cellWidths = (size: "min-content" | "max-content"): number[][] => {
		table.dataset.layout = size;
		const columns: number[][] = [];
		for (const row of rows) {
			const shownCells = [...row.children].filter((cell) => cell.getClientRects().length > 0);
			for (const [i, cell] of shownCells.entries()) {
				columns[i] ??= [];
				columns[i].push(Math.ceil(cell.getBoundingClientRect().width));
			}
		}
		return columns.map((widths) => widths.sort((a, b) => b - a));
	};

	// If the table became lower meanwhile, the page would lose its scroll position.
	table.style.minHeight = `${table.offsetHeight}px`;
	const words = cellWidths("min-content");
	const lines = cellWidths("max-content");
	const { paddingLeft, paddingRight } = getComputedStyle(heading);
	const room = heading.clientWidth - Number.parseFloat(paddingLeft) - Number.parseFloat(paddingRight);
	table.style.minHeight = "";
	const needs = lines.map((widths, i) => ({ word: words[i]?.[0] ?? 0, line: widths[0] ?? 0, usualLine: widths[Math.floor((widths.length - 1) / 2)] ?? 0 }));
	return { needs, room };
}
