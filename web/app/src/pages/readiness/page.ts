import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Readiness", de: "Bereitschaft" },
	icon: "gauge",
	synonyms: "remote work assessment homeoffice",
	View: later(() => import("./Readiness"), Waiting),
};
