import type { OffboardingItem } from "../gen/offboarding_pb";
import { useLanguage } from "../lib/settings";
import { lasted, whenMs } from "../lib/time";
import { useOffboardText } from "./offboard";
import { scheduleWords } from "./schedule";

/** How many of the muted machines and groups are named. */
const mostNamed = 8;

/** Says what a window or a silence mutes, by whom and until when. It gives "" for other items. */
export function useMutedWords(): (item: OffboardingItem) => string {
	const w = useOffboardText();
	const language = useLanguage();
	return (item) => {
		if (item.kind !== "window" && item.kind !== "silence") {
			return "";
		}
		const what = item.targets.slice(0, mostNamed).join(", ") + (item.targets.length > mostNamed ? ", …" : "");
		const recurs = item.every !== "" && `${scheduleWords(item.every, language)} (${lasted(Number(item.durationMs))})`;
		const ends = item.until > 0n && w.until(whenMs(Number(item.until), language));
		return [w.mutes(what, item.author), recurs, ends].filter(Boolean).join(", ");
	};
}
