import { type ReactElement, useState } from "react";
import type { DeviceEvent } from "../../../gen/catalog_pb";
import { href } from "../../../lib/router";
import { useLanguage } from "../../../lib/settings";
import { useSettled } from "../../../lib/settled";
import { whenMs } from "../../../lib/time";
import { eventWords } from "../../../text/event";
import { word } from "../../../text/word";
import { Answer } from "../../../ui/Answer";
import { More } from "../../../ui/More";
import { Badge, Card, Name, Search } from "../../../ui/parts";
import { EventsMissing } from "../EventsMissing";
import { useEvents } from "../queries";
import { useText } from "../text";

const most = 2000;

/** Traps, syslog lines and changes, the newest first. The controller searches them, since a page holds only the newest. */
export function Events({ id }: { id: string }): ReactElement {
	const t = useText();
	const w = t.events;
	const [filter, setFilter] = useState("");
	const text = useSettled(filter).trim();
	return (
		<div className="stack">
			<div className="bar">
				<Search value={filter} set={setFilter} label={w.filter} />
			</div>
			<Card flush>
				<Answer of={useEvents(id, most, text)}>
					{(list) => (
						<>
							<More rows={list.events} first={100}>
								{(rows) => <Lines events={rows} none={text === "" ? w.none : t.common.noMatch} />}
							</More>
							{list.more && <footer>{w.older(list.events.length)}</footer>}
							<EventsMissing list={list} />
						</>
					)}
				</Answer>
			</Card>
		</div>
	);
}

export function RecentEvents({ id }: { id: string }): ReactElement {
	const w = useText().events;
	return (
		<Card title={w.recent} actions={<a href={href("devices", id, "events")}>{w.all}</a>} flush>
			<Answer of={useEvents(id, 5)} rows={2}>
				{({ events }) => <Lines events={events} none={w.none} />}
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
		<ul className="log events">
			{events.map(({ event: e, time }, i) => (
				<li key={i}>
					<div>
						{e?.severity && (
							<>
								<Badge tone={e.severity === "critical" || e.severity === "error" ? "bad" : e.severity === "warning" ? "warn" : ""}>{word(t.events.severities, e.severity)}</Badge>{" "}
								<span className="dim small">{word(t.events.kinds, e.kind)}</span>{" "}
							</>
						)}
						<Name className="whole">{e === undefined ? "" : eventWords(e, t)}</Name>
					</div>
					<span className="dim small num nowrap">{whenMs(Number(time), language)}</span>
				</li>
			))}
		</ul>
	);
}
