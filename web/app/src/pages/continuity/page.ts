import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Continuity", de: "Notfallplan" },
	icon: { path: "M12 3.500l7 2.500v6c0 4-3 7-7 8.500-4-1.500-7-4.500-7-8.500V6zM9 12l2.200 2.200L15.500 10" },
	synonyms: "disaster recovery emergency runbooks notfall",
	View: later(() => import("./Continuity"), Waiting),
};
