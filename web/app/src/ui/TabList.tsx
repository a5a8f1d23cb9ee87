import { Tabs } from "radix-ui";
import type { ReactElement, ReactNode } from "react";
import { useReveal } from "../lib/reveal";

/** A row of tabs that keeps the selected one in view where it is wider than the page. */
export function TabList({ label, selected, children }: { label: string; selected: string; children: ReactNode }): ReactElement {
	const list = useReveal<HTMLDivElement>(selected);
	return (
		<Tabs.List ref={list} className="tabs" aria-label={label}>
			{children}
		</Tabs.List>
	);
}
