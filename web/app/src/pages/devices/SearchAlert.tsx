import { type ReactElement, useState } from "react";
import { api } from "../../api/clients";
import { refresh } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import type { SavedSearch } from "../../gen/catalog_pb";
import { manages } from "../../lib/manages";
import { word } from "../../text/word";
import { Button, Name } from "../../ui/parts";
import { complain, say } from "../../ui/toast";
import { useText } from "./text";

/** The switch by which a saved search raises alerts. Whoever may not use it is told that the search alerts. */
export function SearchAlert({ search }: { search: SavedSearch }): ReactElement | null {
	const t = useText();
	const w = t.search;
	const who = useWhoami().data;
	const [saving, setSaving] = useState<string>();
	const severity = saving ?? search.alert;

	if (!manages(who, search.customer)) {
		return severity === "" ? null : <span className="note">{w.alertsAs(word(t.alerts.severities, severity))}</span>;
	}

	const save = async (alert: string): Promise<void> => {
		setSaving(alert);
		try {
			await api.search.saveSearch({ name: search.name, query: search.query, alert, ifRevision: search.revision });
			say(alert === "" ? w.alertOff(search.name) : w.alertOn(search.name));
		} catch (e) {
			complain(e);
		}
		await refresh("searches");
		setSaving(undefined);
	};
	return (
		<>
			<label className="check">
				<input type="checkbox" role="switch" checked={severity !== ""} onChange={(e) => void save(e.target.checked ? "warning" : "")} />
				{w.alert}
			</label>
			{search.alertQuery !== "" && (
				<span className="note">
					{w.earlierQuery} <Name className="whole">{search.alertQuery}</Name>{" "}
					<Button slim onClick={() => void save(severity)}>
						{w.adoptQuery}
					</Button>
				</span>
			)}
			{severity !== "" && search.alertQuery === "" && (
				<select className="input search-severity" aria-label={w.severity} value={severity} onChange={(e) => void save(e.target.value)}>
					{Object.entries(t.alerts.severities).map(([value, label]) => (
						<option key={value} value={value}>
							{label}
						</option>
					))}
				</select>
			)}
		</>
	);
}
