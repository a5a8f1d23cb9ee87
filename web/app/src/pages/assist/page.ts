import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Quick support", de: "Soforthilfe" },
	icon: { path: "M3 5h18v11H3zM9 20h6M12 16v4M12 8a2.5 2.5 0 1 0 0 5a2.5 2.5 0 1 0 0-5" },
	synonyms: "remote support guest screen sharing ad hoc fernwartung bildschirm",
	View: later(() => import("./Assist"), Waiting),
};
