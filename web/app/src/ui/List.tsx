import type { ReactElement, ReactNode } from "react";
import { fitTable } from "./fit";
import { Icon } from "./Icon";

export interface Cell<T> {
	header: string;
	cell: (row: T) => ReactNode;
	/** Left out where the page is narrower than 900 (m) or 560 (s) pixels. */
	hide?: "m" | "s";
	/** A class of the cells. */
	look?: string;
	/** What can be done with a row: the header is there to be read aloud. */
	acts?: boolean;
	/** Makes the header a button. The caller sorts, and says how the rows are sorted by this column. */
	sort?: { by: () => void; order: "ascending" | "descending" | undefined };
}

/** A table of some rows; VirtualTable is for many. */
export function List<T>(props: { rows: T[]; id: (row: T) => string; cells: Cell<T>[] }): ReactElement {
	const classes = (c: Cell<T>, look = ""): string | undefined => [c.hide && `hide-${c.hide}`, look].filter(Boolean).join(" ") || undefined;
	return (
		<table className="list fitted" ref={fitTable}>
			<thead>
				<tr className="row">
					{props.cells.map((c) => (
						<th key={c.header} className={classes(c)} aria-sort={c.sort?.order}>
							{c.sort ? (
								<button type="button" onClick={c.sort.by}>
									{c.header}
									{c.sort.order && <Icon name={c.sort.order === "ascending" ? "up" : "down"} size={14} />}
								</button>
							) : c.acts ? (
								<span className="only-read">{c.header}</span>
							) : (
								c.header
							)}
						</th>
					))}
				</tr>
			</thead>
			<tbody>
				{props.rows.map((row) => (
					<tr key={props.id(row)} className="row">
						{props.cells.map((c) => (
							<td key={c.header} className={classes(c, c.acts ? "acts" : c.look)} data-label={c.acts ? undefined : c.header}>
								{c.cell(row)}
							</td>
						))}
					</tr>
				))}
			</tbody>
		</table>
	);
}
