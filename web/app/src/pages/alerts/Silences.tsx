import type { ReactElement } from "react";
import { useListed, useDeviceSetSources } from "../../api/agentless";
import { api } from "../../api/clients";
import { endSilence } from "../../api/fleet";
import { usePolled } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import type { SilenceEntry } from "../../gen/document_pb";
import { useAct } from "../../lib/act";
import { belongsTo, useCustomer } from "../../lib/customer";
import { useLanguage } from "../../lib/settings";
import { dayAndMinute } from "../../lib/time";
import { scheduleWords } from "../../text/schedule";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Button, Card, Empty, Fault, Name } from "../../ui/parts";
import { useText } from "./text";

/** Acknowledgements, silences and maintenance windows that have not ended. */
export function Silences(): ReactElement {
	const w = useText().alerts;
	const list = usePolled(["alerts", "silences"], (call) => api.silences.list({}, call), { every: 15_000 });
	const customer = useCustomer();
	const all = [...useListed(), ...(useDeviceSetSources().data ?? []).map((s) => ({ ...s, tags: [] }))];
	const theirs = new Set(all.flatMap((d) => (belongsTo(customer, d.customer) ? [d.name, `site:${d.site}`, ...d.tags.map((tag) => `tag:${tag}`)] : [])));
	// A sensor or a virtual machine ends in the name of its source.
	const concerns = (target: string): boolean => (target.startsWith("customer:") ? belongsTo(customer, target.slice("customer:".length)) : theirs.has(target) || theirs.has(target.slice(target.lastIndexOf(".") + 1)));
	const silences = list.data?.silences.filter((s) => customer === "" || s.targets.length === 0 || s.targets.some(concerns)) ?? [];
	return (
		<Card flush>
			<Answer of={list}>
				{() =>
					silences.length === 0 ? (
						<Empty icon="alerts" title={w.noSilences}>
							{w.noSilencesHint}
						</Empty>
					) : (
						<ul className="todo">
							{silences.map((s) => (
								<Item key={s.id} entry={s} />
							))}
						</ul>
					)
				}
			</Answer>
		</Card>
	);
}

function Item({ entry: s }: { entry: SilenceEntry }): ReactElement {
	const w = useText().alerts;
	const who = useWhoami().data;
	const language = useLanguage();
	const { busy, error, run } = useAct();
	const period = `${dayAndMinute(Number(s.start), language)} – ${s.end > 0n ? dayAndMinute(Number(s.end), language) : w.untilResolved}`;
	return (
		<li className="still">
			<div>
				<strong>
					{word(w.kinds, s.kind)}: <Name>{[s.alertName, ...s.targets].filter(Boolean).join(", ") || s.alert}</Name>
				</strong>
				<p className="dim small">
					<Name className="whole">{[s.every && `${scheduleWords(s.every, language)} (${s.zone})`, period, s.author, s.reason].filter(Boolean).join(" · ")}</Name>
				</p>
				{error !== null && <Fault error={error} />}
			</div>
			{(who?.admin || who?.technician === s.author) && (
				<Button slim disabled={busy} onClick={() => void run(() => endSilence(s.id))}>
					{w.end}
				</Button>
			)}
		</li>
	);
}
