import type { ReactElement } from "react";
import { Field } from "./parts";

/** A field with a choice of values, each with its label. */
export function Select(props: {
	label: string;
	note?: string;
	required?: boolean;
	value: string;
	set: (value: string) => void;
	options: [value: string, label: string][];
}): ReactElement {
	return (
		<Field label={props.label} note={props.note}>
			{(id, noteId) => (
				<select id={id} aria-describedby={noteId} className="input" required={props.required} value={props.value} onChange={(e) => props.set(e.target.value)}>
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
