import { type RefObject, useEffect, useRef } from "react";

/** The ref for a row of tabs. It keeps the selected one in view where the row is wider than the page. */
export function useReveal<T extends HTMLElement>(selected: string): RefObject<T | null> {
	const row = useRef<T>(null);
	useEffect(() => {
		const reveal = (): void => {
			const tab = row.current?.querySelector("[aria-selected=true]")?.getBoundingClientRect();
			if (tab !== undefined) {
				row.current?.scrollBy(tab.left + (tab.width - innerWidth) / 2, 0);
			}
		};
		reveal();
		addEventListener("resize", reveal);
		return () => removeEventListener("resize", reveal);
	}, [selected]);
	return row;
}
