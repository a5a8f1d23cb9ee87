import { useRegister } from "../../api/register";
import { useCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

/** A customer's page has it. */
export const DueSoon = later(() => import("./DueSoon"), Waiting);

export const page: Page = {
	title: { en: "Due", de: "Fristen" },
	icon: { path: "M4 6h16v14H4zM4 10.500h16M8.500 3.500v4M15.500 3.500v4M8 14.500h3" },
	synonyms: "renewals warranties expiry deadlines calendar verlängerungen garantie kalender",
	View: later(() => import("./Due"), Waiting),
	useCount() {
		const request = { customer: useCustomer(), withinDays: 30, limit: 1 };
		const soon = useRegister(["due", request], async (call) => (await import("../../api/due")).dueService.list(request, call), { every: 300_000 }).data;
		return { n: soon === undefined ? 0 : soon.dated + soon.unknown };
	},
};
