import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Access", de: "Zugriff" },
	icon: "access",
	synonyms: "permissions rights roles policy acl grants berechtigungen rechte rollen richtlinie",
	View: later(() => import("./Access"), Waiting),
};
