import { useCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";
import { useQueue } from "../../work/queries";

export const page: Page = {
	title: { en: "Tickets", de: "Tickets" },
	icon: { path: "M4 5h16v11h-9l-4 4v-4H4zM8 9h8M8 12h5" },
	synonyms: "new ticket help desk helpdesk support requests queue inbox psa anfragen",
	View: later(() => import("./Tickets"), Waiting),
	useCount() {
		const list = useQueue({ customer: useCustomer() }).data;
		return list?.overdue ? { n: list.overdue, urgent: true } : { n: list?.total ?? 0 };
	},
};
