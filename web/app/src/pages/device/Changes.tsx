import { type ReactElement, useState } from "react";
import type { DeviceEvent } from "../../gen/catalog_pb";
import { finder } from "../../lib/filter";
import { href, hrefWith } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { dayAndMinute } from "../../lib/time";
import { eventLines } from "../../text/event";
import { Answer } from "../../ui/Answer";
import { More } from "../../ui/More";
import { Card, Name, Search } from "../../ui/parts";
import { EventsMissing } from "./EventsMissing";
import { useEvents } from "./queries";
import { useText } from "./text";

/** What changed on a machine, the newest first. */
export function Changes({ id, name }: { id: string; name: string }): ReactElement {
	const t = useText();
	const [filter, setFilter] = useState("");
	const has = finder(filter);
	return (
		<Answer of={useEvents(id, 2000)}>
			{(list) => (
				<div className="stack">
					<div className="bar">
						<Search value={filter} set={setFilter} label={t.changes.filter} />
					</div>
					<Card flush>
						<More rows={list.events.filter((e) => e.event && has(eventLines(e.event, t)))} first={100}>
							{(rows) => <Lines events={rows} none={list.events.length > 0 ? t.common.noMatch : t.changes.none} />}
						</More>
						<EventsMissing list={list} />
					</Card>
					{list.more && <a href={hrefWith("reports", { of: name, name: "changes" })}>{t.changes.older}</a>}
				</div>
			)}
		</Answer>
	);
}

export function RecentChanges({ id }: { id: string }): ReactElement {
	const t = useText();
	return (
		<Card title={t.changes.recent} actions={<a href={href("devices", id, "changes")}>{t.changes.all}</a>} flush>
			<Answer of={useEvents(id, 5, "", true)} rows={2}>
				{({ events }) => <Lines events={events} none={t.changes.none} />}
			</Answer>
		</Card>
	);
}

function Lines({ events, none }: { events: DeviceEvent[]; none: string }): ReactElement {
	const t = useText();
	const language = useLanguage();
	if (events.length === 0) {
		return <p className="pad dim">{none}</p>;
	}
	return (
		<ul className="log">
			{events.map(({ event, time }, i) => (
				<li key={i}>
					<Name className="whole">{event === undefined ? "" : eventLines(event, t)}</Name>
					<span className="dim small num nowrap">{dayAndMinute(Number(time), language)}</span>
				</li>
			))}
		</ul>
	);
}
