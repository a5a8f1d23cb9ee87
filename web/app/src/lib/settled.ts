import { useEffect, useState } from "react";

/** What is being typed, once the typing pauses. */
export function useSettled(text: string): string {
	const [settled, setSettled] = useState(text);
	useEffect(() => {
		const timer = setTimeout(() => setSettled(text), 300);
		return () => clearTimeout(timer);
	}, [text]);
	return settled;
}
