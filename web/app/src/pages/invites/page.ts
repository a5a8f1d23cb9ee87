import { usePending, useWhoami } from "../../api/queries";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Invites", de: "Einladungen" },
	icon: "invites",
	View: later(() => import("./Invites"), Waiting),
	useCount() {
		const n = usePending().data?.length ?? 0;
		return { n: useWhoami().data?.admin ? n : 0, urgent: true };
	},
};
