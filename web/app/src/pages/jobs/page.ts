import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Jobs", de: "Jobs" },
	icon: "jobs",
	synonyms: "tasks schedules commands reboot automation checks proposals requests vorschläge aufgaben zeitpläne befehle neustart",
	View: later(() => import("./Jobs"), Waiting),
};
