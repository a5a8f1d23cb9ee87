import { useSessionsOf } from "../../api/ofCustomer";
import { useCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Sessions", de: "Sitzungen" },
	icon: "sessions",
	synonyms: "remote desktop remote control connections forwards fernsteuerung",
	View: later(() => import("./Sessions"), Waiting),
	listed: () => true,
	useCount: () => ({ n: useSessionsOf(useCustomer()).length }),
};
