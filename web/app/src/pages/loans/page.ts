import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Loans", de: "Ausleihen" },
	icon: { path: "M5 6h14v10H5zM2.500 19h19" },
	synonyms: "lending loaner laptops stock leihgeräte lager",
	View: later(() => import("./Loans"), Waiting),
};
