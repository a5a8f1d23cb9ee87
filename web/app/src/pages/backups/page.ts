import { useCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";
import { tally } from "../../work/backups";
import { useBackups } from "../../work/queries";

export const page: Page = {
	title: { en: "Backups", de: "Sicherungen" },
	icon: { path: "M3.500 4.500h17V9h-17zM5 9v10.500h14V9M9.500 13h5" },
	synonyms: "restore recovery snapshots restic wiederherstellen wiederherstellung datensicherung",
	View: later(() => import("./Backups"), Waiting),
	useCount() {
		const { bad, warn } = tally(useBackups({ customer: useCustomer() }, 120_000).data?.rows ?? [], Date.now());
		return { n: bad + warn, urgent: bad > 0 };
	},
};
