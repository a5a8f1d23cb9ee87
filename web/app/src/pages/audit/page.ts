import { later } from "../../lib/later";
import { manages } from "../../lib/manages";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Audit log", de: "Protokoll" },
	icon: { path: "M6 3h9l4 4v14H6zM14.500 3v4.500H19M9 12h7M9 16h5" },
	synonyms: "history activity events log verlauf ereignisse",
	View: later(() => import("./Audit"), Waiting),
	// Only admins may read the log.
	listed: (who) => who.technician !== "" && manages(who),
};
