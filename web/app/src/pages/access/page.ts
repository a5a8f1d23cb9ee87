import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Access", de: "Zugriff" },
	icon: "access",
	View: later(() => import("./Access"), Waiting),
};
