import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Sites", de: "Standorte" },
	icon: "sites",
	View: later(() => import("./Sites"), Waiting),
};
