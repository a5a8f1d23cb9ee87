import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Sources", de: "Quellen" },
	icon: "gateway",
	synonyms: "snmp switches printers sensors agentless cloud virtual machines drucker sensoren",
	View: later(() => import("./Sources"), Waiting),
};
