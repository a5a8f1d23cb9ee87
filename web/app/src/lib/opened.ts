import { useState } from "react";

/**
 * The first value that is not undefined. A dialog bases its change on that, and not on what has been
 * polled since, so that the node refuses to undo a colleague's change.
 */
export function useOpened<T>(value: T | undefined): T | undefined {
	const [first, setFirst] = useState(value);
	if (first === undefined && value !== undefined) {
		setFirst(value);
	}
	return first ?? value;
}
