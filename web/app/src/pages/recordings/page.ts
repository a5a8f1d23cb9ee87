import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Recordings", de: "Aufzeichnungen" },
	icon: { path: "M4 5h16v14H4zM10 9l5 3-5 3z" },
	synonyms: "videos replay playback mitschnitte",
	View: later(() => import("./Recordings"), Waiting),
	// Only admins have the keys.
	listed: (who) => who.technician !== "" && who.admin,
};
