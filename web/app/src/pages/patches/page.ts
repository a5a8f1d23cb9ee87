import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Patches", de: "Patches" },
	icon: { path: "M4 8h16v12H4zM4 8l2.500-4h11L20 8M12 11v6M9 14l3 3 3-3" },
	synonyms: "windows updates patching security updates upgrades winget chocolatey vulnerabilities cve exploited sicherheitsupdates aktualisierungen schwachstellen sicherheitslücken",
	View: later(() => import("./Patches"), Waiting),
};
