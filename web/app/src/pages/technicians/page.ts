import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Technicians", de: "Techniker" },
	icon: { path: "M12 4a4 4 0 1 0 0 8a4 4 0 1 0 0-8M4.500 20.500c0-3.500 3.400-5.500 7.500-5.500s7.500 2 7.500 5.500" },
	synonyms: "users staff team admins managers passphrase key benutzer mitarbeiter verwalter schlüssel",
	View: later(() => import("./Technicians"), Waiting),
};
