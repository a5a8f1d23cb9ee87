import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Customers", de: "Kunden" },
	icon: "customers",
	synonyms: "clients tenants organisations organizations companies sla deadlines mandanten firmen",
	View: later(() => import("./Customers"), Waiting),
};
