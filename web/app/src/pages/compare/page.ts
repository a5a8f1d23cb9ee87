import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Compare", de: "Vergleichen" },
	icon: "compare",
	synonyms: "charts graphs metrics diagramme",
	View: later(() => import("./Compare"), Waiting),
};
