import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Savings", de: "Einsparungen" },
	icon: { path: "M3.500 7l6 6 4-4 7 7M20.500 10.500V16H15" },
	synonyms: "costs waste idle kosten",
	View: later(() => import("./Savings"), Waiting),
};
