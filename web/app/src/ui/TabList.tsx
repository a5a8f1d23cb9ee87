import { Tabs } from "radix-ui";
import { type ReactElement, type ReactNode, useEffect, useRef } from "react";

/** A row of tabs that keeps the selected one in view where it is wider than the page. */
export function TabList({ label, selected, children }: { label: string; selected: string; children: ReactNode }): ReactElement {
	const list = useRef<HTMLDivElement>(null);
	useEffect(() => {
		const reveal = (): void => {
			const tab = list.current?.querySelector("[aria-selected=true]")?.getBoundingClientRect();
			if (tab !== undefined) {
				list.current?.scrollBy(tab.left + (tab.width - innerWidth) / 2, 0);
			}
		};
		reveal();
		addEventListener("resize", reveal);
		return () => removeEventListener("resize", reveal);
	}, [selected]);
	return (
		<Tabs.List ref={list} className="tabs" aria-label={label}>
			{children}
		</Tabs.List>
	);
}
