import type { ReactElement } from "react";
import type { EventsResponse } from "../../gen/catalog_pb";
import { useLanguage } from "../../lib/settings";
import { whenMs } from "../../lib/time";
import { useText } from "./text";

/** Says from when on a list of events is whole, unless all of it is. */
export function EventsMissing({ list: { events, more, droppedUntil } }: { list: EventsResponse }): ReactElement | null {
	const t = useText();
	const language = useLanguage();
	const until = Math.max(Number(droppedUntil), more ? Number(events.at(-1)?.time ?? 0) : 0);
	return until === 0 ? null : <footer>{t.changes.wholeAfter(whenMs(until, language))}</footer>;
}
