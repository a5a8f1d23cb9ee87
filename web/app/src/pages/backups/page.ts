import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";
import { tally, useBackups } from "./standing";

export const page: Page = {
	title: { en: "Backups", de: "Sicherungen" },
	icon: { path: "M3.500 4.500h17V9h-17zM5 9v10.500h14V9M9.500 13h5" },
	View: later(() => import("./Backups"), Waiting),
	useCount() {
		const { bad, warn } = tally(useBackups(120_000).rows, Date.now());
		return { n: bad + warn, urgent: bad > 0 };
	},
};
