import { isFiring, isSilenced } from "../../alerts/state";
import { useAlertsOf } from "../../api/ofCustomer";
import { useCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";

/** The page for a phone has it too. */
export const Silences = later(async () => ({ default: (await import("./Silences")).Silences }), Waiting);

export const page: Page = {
	title: { en: "Alerts", de: "Alarme" },
	icon: "alerts",
	synonyms: "alarms warnings incidents monitoring warnungen",
	tabSynonyms: {
		receivers: "receivers notifications mail email smtp footer chat webhook empfänger benachrichtigungen e-mail",
		thresholds: "thresholds limits schwellenwerte grenzwerte",
		silences: "silences maintenance mute wartung stummschalten",
	},
	View: later(() => import("./Alerts"), Waiting),
	useCount() {
		const firing = useAlertsOf(useCustomer()).data?.alerts.filter(isFiring) ?? [];
		// It stands out while there is one that nobody has seen to.
		return { n: firing.length, urgent: firing.some((a) => a.acknowledgedBy === "" && !isSilenced(a)) };
	},
};
