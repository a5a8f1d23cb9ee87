import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "This machine", de: "Dieses Gerät" },
	icon: "owner",
	View: later(() => import("./Owner"), Waiting),
	listed: (who) => who.ownership === "owner",
};
