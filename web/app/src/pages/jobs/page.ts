import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Jobs", de: "Jobs" },
	icon: "jobs",
	View: later(() => import("./Jobs"), Waiting),
};
