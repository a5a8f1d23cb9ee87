import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Register", de: "Register" },
	icon: "register",
	synonyms: "assets inventory cmdb documentation contracts licences licenses vendors people inventar dokumentation verträge lizenzen lieferanten",
	View: later(() => import("./Register"), Waiting),
};
