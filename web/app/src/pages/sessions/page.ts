import { useSessions } from "../../api/queries";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Sessions", de: "Sitzungen" },
	icon: "sessions",
	View: later(() => import("./Sessions"), Waiting),
	listed: () => true,
	useCount: () => ({ n: useSessions().data?.length ?? 0 }),
};
