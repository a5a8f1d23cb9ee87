import { usePending } from "../../api/queries";
import { useOfCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

/** The onboarding of a customer has it too. */
export const Pending = later(async () => ({ default: (await import("./Invites")).Pending }), Waiting);

export const page: Page = {
	title: { en: "Invites", de: "Einladungen" },
	icon: "invites",
	synonyms: "add device enrol enroll install agent onboarding approvals join gerät hinzufügen installieren genehmigen",
	View: later(() => import("./Invites"), Waiting),
	useCount() {
		const ofCustomer = useOfCustomer();
		const n = usePending().data?.filter((c) => c.approvable && ofCustomer(c.customer)).length ?? 0;
		return { n, urgent: true };
	},
};
