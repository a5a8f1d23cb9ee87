import { type ReactElement, type ReactNode, useState } from "react";
import { useText } from "../text";
import { Button } from "./parts";

const step = 200;

/** The first of many rows, and a button for the next. */
export function More<T>(props: { rows: T[]; first: number; children: (rows: T[]) => ReactNode }): ReactElement {
	const t = useText();
	const [extra, setExtra] = useState(0);
	const shown = props.first + extra;
	const left = props.rows.length - shown;
	return (
		<>
			{props.children(props.rows.slice(0, shown))}
			{left > 0 && (
				<footer>
					<Button slim look="plain" icon="down" onClick={() => setExtra(extra + step)}>
						{t.fleet.showMore(Math.min(left, step))}
					</Button>
				</footer>
			)}
		</>
	);
}
