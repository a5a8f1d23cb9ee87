import type { ReactElement } from "react";
import { useText } from "../text";
import { Field } from "./parts";

/** What a form may preselect of a list: its only entry. The first of several may be somebody else's. */
export const soleOf = <T,>(list: readonly T[]): T | undefined => (list.length === 1 ? list[0] : undefined);

/** The value of the option that stands for no choice. */
const unchosen = "?";

/** A field with a choice of values, each with its label. Without a value it keeps its form from being submitted. */
export function Select(props: {
	label: string;
	note?: string;
	required?: boolean;
	value: string | undefined;
	set: (value: string) => void;
	options: [value: string, label: string][];
}): ReactElement {
	const { choose } = useText().common;
	const missing = props.value === undefined;
	return (
		<Field label={props.label} note={props.note}>
			{(id, noteId) => (
				<select
					id={id}
					ref={(select) => select?.setCustomValidity(missing ? choose : "")}
					aria-describedby={noteId}
					className="input"
					required={props.required}
					value={props.value ?? unchosen}
					onChange={(e) => props.set(e.target.value)}
				>
					{missing && (
						<option value={unchosen} disabled>
							{choose}
						</option>
					)}
					{props.options.map(([value, label]) => (
						<option key={value} value={value}>
							{label}
						</option>
					))}
				</select>
			)}
		</Field>
	);
}
