import { type ReactElement, useState } from "react";
import type { DeviceSetClass } from "../../agentless/model";
import { api } from "../../api/clients";
import { useSavedSearches } from "../../api/fleet";
import { refresh } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import { hrefWith } from "../../lib/router";
import { AudienceField, useFirstAudience, useForCustomer } from "../../ui/Audience";
import { Confirm } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { Button, Name, TextField } from "../../ui/parts";
import { say } from "../../ui/toast";
import { SearchAlert } from "./SearchAlert";
import { useText } from "./text";

const examples = { all: "device.disk.free < 10 * GB", sensor: 'device.firmware != "1.4.2"', vm: '"tcp/22" in device.vm.open_ports' };

/** The mesh's saved searches, and the way to save or delete the one in the box. */
export function Saved({ text, set, of }: { text: string; set: (v: string) => void; of: DeviceSetClass | undefined }): ReactElement {
	const t = useText();
	const w = t.search;
	const example = examples[of ?? "all"];
	const who = useWhoami().data;
	const saved = useSavedSearches().data ?? [];
	const [dialog, setDialog] = useState<"save" | "delete">();
	// The searches as they were when the dialog opened.
	const [opened, setOpened] = useState(saved);
	const [name, setName] = useState("");
	const replaced = opened.find((s) => s.name === name);
	const [chosen, setChosen] = useState<string>();
	const first = useFirstAudience();
	const customer = chosen ?? replaced?.customer ?? first;
	const forCustomer = useForCustomer();
	const query = text.trim();
	const current = saved.find((s) => s.query === query || s.name === query);
	const close = (): void => setDialog(undefined);
	const save = async (): Promise<void> => {
		const stored = await api.search.saveSearch({ name, query, customer, ifRevision: replaced?.revision ?? 0n });
		say(w.saved(stored.name));
		await refresh("searches");
	};
	const remove = async (): Promise<void> => {
		await api.search.removeSearch({ name: current?.name });
		await refresh("searches");
	};
	return (
		<div className="bar saved-searches" role="group" aria-label={w.title}>
			{saved.filter(forCustomer).map((s) => (
				<Button key={s.name} slim icon={s.alert === "" ? "search" : "alerts"} aria-pressed={s === current} onClick={() => set(s === current ? "" : s.query)}>
					<Name>{s.name}</Name>
				</Button>
			))}
			{query === "" && (
				<Button slim look="plain" onClick={() => set(example)}>
					{w.example} <code>{example}</code>
				</Button>
			)}
			{query !== "" && current === undefined && (
				<Button slim look="plain" icon="plus" onClick={() => (setOpened(saved), setDialog("save"))}>
					{w.save}
				</Button>
			)}
			{current && (
				<a className="btn slim plain" href={hrefWith("reports", { of: current.name })}>
					{t.reports.create}
				</a>
			)}
			{current && <SearchAlert search={current} />}
			{current && (who?.admin || who?.technician === current.author) && (
				<Button slim look="plain" icon="trash" onClick={() => setDialog("delete")}>
					{w.delete}
				</Button>
			)}
			{dialog === "save" && (
				<FormDialog title={w.save} verb={t.edit.sign} close={close} submit={save}>
					<code>{query}</code>
					<p>{w.saveWhat}</p>
					<TextField label={t.common.name} note={replaced ? w.replaces : t.first.meshNote} value={name} set={setName} required autoFocus />
					<AudienceField of="search" value={customer} set={setChosen} />
				</FormDialog>
			)}
			{dialog === "delete" && current && (
				<Confirm open danger close={close} title={t.fleet.deleteTitle(current.name)} verb={t.fleet.delete} act={remove}>
					<p>{w.deleteWhat}</p>
				</Confirm>
			)}
		</div>
	);
}
