import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Mesh", de: "Mesh" },
	icon: "mesh",
	synonyms: "controllers cluster settings einstellungen",
	View: later(() => import("./Mesh"), Waiting),
};
