import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Secrets", de: "Geheimnisse" },
	icon: { path: "M5.500 10.500h13v10h-13zM8.500 10.500V7a3.500 3.500 0 0 1 7 0v3.500M12 14.500v2" },
	synonyms: "passwords credentials vault logins passwörter passwort kennwort zugangsdaten tresor",
	View: later(() => import("./Secrets"), Waiting),
};
