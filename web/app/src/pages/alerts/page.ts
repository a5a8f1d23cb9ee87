import { isFiring, isSilenced } from "../../alerts/state";
import { useAlertsOf } from "../../api/ofCustomer";
import { useCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Alerts", de: "Alarme" },
	icon: "alerts",
	synonyms: "alarms warnings incidents notifications receivers thresholds maintenance silences monitoring warnungen benachrichtigungen empfänger schwellenwerte wartung",
	View: later(() => import("./Alerts"), Waiting),
	useCount() {
		const firing = useAlertsOf(useCustomer()).data?.alerts.filter(isFiring) ?? [];
		// It stands out while there is one that nobody has seen to.
		return { n: firing.length, urgent: firing.some((a) => a.acknowledgedBy === "" && !isSilenced(a)) };
	},
};
