import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Scripts", de: "Skripte" },
	icon: { path: "M8.500 7.500 4 12l4.500 4.500M15.500 7.500 20 12l-4.500 4.500M13.300 5.500l-2.600 13" },
	synonyms: "library powershell bash automation bibliothek",
	View: later(() => import("./Scripts"), Waiting),
};
