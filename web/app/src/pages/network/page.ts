import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Network", de: "Netzwerk" },
	icon: "network",
	synonyms: "vpn tunnels connections wireguard latency verbindungen",
	View: later(() => import("./Network"), Waiting),
	listed: () => true,
};
