import { useVirtualizer } from "@tanstack/react-virtual";
import { type KeyboardEvent, type ReactElement, type ReactNode, useMemo, useRef, useState } from "react";
import { fitTable } from "./fit";
import { Icon } from "./Icon";

export interface Column<T> {
	id: string;
	header: string;
	/** What can be done with a row: the header is there to be read aloud. */
	acts?: boolean;
	/** What the column is sorted by; without it it is not. */
	value?: (row: T) => string | number;
	cell: (row: T) => ReactNode;
	/** Left out where the page is narrower than 900 (m) or 560 (s) pixels. */
	hide?: "m" | "s";
	right?: boolean;
}

/** The pixels of a row of one line. Rows whose text wraps are measured when they come into view. */
const rowHeight = 40;

interface Order {
	id: string;
	desc: boolean;
}

/** Rows with equal values keep their order. */
function sortRows<T>(rows: T[], value: Column<T>["value"], desc: boolean): T[] {
	if (value === undefined) {
		return rows;
	}
	const direction = desc ? -1 : 1;
	return rows
		.map((row) => ({ row, key: value(row) }))
		.sort((a, b) => (a.key === b.key ? 0 : a.key > b.key ? direction : -direction))
		.map(({ row }) => row);
}

/**
 * A table of any length: only the rows in view are in the document. The first
 * cell of a row holds its link; arrows go from row to row.
 */
export function VirtualTable<T extends { id: string }>(props: {
	rows: T[];
	/** Which of them are shown. They are sorted before, so a filter costs no sorting. */
	keep?: (row: T) => boolean;
	columns: Column<T>[];
	label: string;
	/** Rows have no link: what scrolls them is the keyboard's too. */
	linkless?: boolean;
	empty: ReactNode;
	sorted?: Order;
	narrow: "" | "m" | "s";
}): ReactElement {
	const shown = useMemo(
		() => props.columns.filter((c) => c.hide === undefined || props.narrow === "" || (props.narrow === "m" && c.hide === "s")),
		[props.columns, props.narrow],
	);
	const [order, setOrder] = useState(props.sorted);
	const sortValue = shown.find((c) => c.id === order?.id)?.value;
	const sorted = useMemo(() => sortRows(props.rows, sortValue, order?.desc ?? false), [props.rows, sortValue, order?.desc]);
	// Text begins with A, and numbers with the largest.
	const sortBy = (c: Column<T>): void => {
		const [first] = props.rows;
		const isNumber = first !== undefined && typeof c.value?.(first) === "number";
		setOrder({ id: c.id, desc: order?.id === c.id ? !order.desc : isNumber });
	};
	const { keep } = props;
	const rows = useMemo(() => (keep === undefined ? sorted : sorted.filter(keep)), [sorted, keep]);
	const box = useRef<HTMLDivElement>(null);
	const virtual = useVirtualizer({
		count: rows.length,
		getScrollElement: () => box.current,
		estimateSize: () => rowHeight,
		indexAttribute: "data-row",
		overscan: 8,
		getItemKey: (i) => rows[i]?.id ?? i,
	});

	const move = (e: KeyboardEvent): void => {
		const at = Number((e.target as HTMLElement).closest<HTMLElement>("[data-row]")?.dataset.row);
		if (Number.isNaN(at)) {
			return;
		}
		const page = Math.max(1, Math.floor((box.current?.clientHeight ?? 400) / rowHeight) - 1);
		const to = { ArrowDown: at + 1, ArrowUp: at - 1, PageDown: at + page, PageUp: at - page, Home: 0, End: rows.length - 1 }[
			e.key
		];
		if (to === undefined) {
			return;
		}
		e.preventDefault();
		const row = Math.min(Math.max(to, 0), rows.length - 1);
		virtual.scrollToIndex(row);
		requestAnimationFrame(() => box.current?.querySelector<HTMLElement>(`[data-row="${row}"] a`)?.focus());
	};

	return (
		<div className={`grid-table fitted ${rows.length > 5 ? "long" : ""}`} ref={fitTable} role="table" aria-label={props.label} aria-rowcount={rows.length + 1}>
			<div role="rowgroup">
				<div className="grid-head row" role="row" aria-rowindex={1}>
					{shown.map((c) => {
						const direction = order?.id !== c.id ? "none" : order.desc ? "descending" : "ascending";
						return (
							<div
								key={c.id}
								role="columnheader"
								className={c.right ? "right" : ""}
								aria-sort={direction}
							>
								{c.value === undefined ? (
									<span className={c.acts ? "only-read" : undefined}>{c.header}</span>
								) : (
									<button type="button" onClick={() => sortBy(c)}>
										{c.header}
										{direction !== "none" && <Icon name={direction === "ascending" ? "up" : "down"} size={13} />}
									</button>
								)}
							</div>
						);
					})}
				</div>
			</div>
			<div
				className={`grid-body ${rows.length === 0 ? "none" : ""}`}
				ref={box}
				role="rowgroup"
				onKeyDown={move}
				tabIndex={props.linkless ? 0 : -1}
				style={{ height: rows.length === 0 ? "auto" : virtual.getTotalSize() }}
			>
				{rows.length === 0 ? (
					<div role="row">
						<div role="cell">{props.empty}</div>
					</div>
				) : (
					<div className="grid-space" role="presentation" style={{ height: virtual.getTotalSize() }}>
						{virtual.getVirtualItems().map((item) => {
							const row = rows[item.index];
							return (
								row && (
									<div
										key={item.key}
										role="row"
										className="grid-row row"
										ref={virtual.measureElement}
										data-row={item.index}
										aria-rowindex={item.index + 2}
										style={{ transform: `translateY(${item.start}px)` }}
									>
										{shown.map((c, i) => (
											<div key={c.id} role="cell" className={`${i === 0 ? "first" : ""} ${c.right ? "right num" : ""}`} data-label={c.acts ? undefined : c.header}>
												{c.cell(row)}
											</div>
										))}
									</div>
								)
							);
						})}
					</div>
				)}
			</div>
		</div>
	);
}
