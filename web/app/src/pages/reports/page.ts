import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Reports", de: "Berichte" },
	icon: { path: "M5 3.500h14v17H5zM9 16.500v-3M12 16.500v-9M15 16.500V11" },
	synonyms: "monthly report sla availability export monatsbericht verfügbarkeit",
	View: later(() => import("./Reports"), Waiting),
};
