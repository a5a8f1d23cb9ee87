import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Sites", de: "Standorte" },
	icon: "sites",
	synonyms: "locations branches offices gateways lan filialen niederlassungen",
	View: later(() => import("./Sites"), Waiting),
};
