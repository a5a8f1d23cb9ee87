import { usePolled } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import { useCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Desk", de: "Helpdesk" },
	icon: { path: "M4 5h16v11h-9l-4 4v-4H4zM8 9h8M8 12h5" },
	View: later(() => import("./Desk"), Waiting),
	useCount() {
		const request = { customer: useCustomer(), limit: 1 };
		const options = { every: 60_000, enabled: Boolean(useWhoami().data?.technician) };
		const list = usePolled(["tickets", request], async (call) => (await import("../../api/tickets")).deskService.list(request, call), options).data;
		return list?.overdue ? { n: list.overdue, urgent: true } : { n: list?.total ?? 0 };
	},
};
