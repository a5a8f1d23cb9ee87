import type { MessageInitShape } from "@bufbuild/protobuf";
import { useQuery } from "@tanstack/react-query";
import { type ReactElement, useDeferredValue, useState } from "react";
import { KeyWarnings } from "../access/Meaning";
import { api } from "../api/clients";
import { cache } from "../api/queries";
import type { Device } from "../gen/local_pb";
import type { RecordEditSchema, RecordEffect } from "../gen/records_pb";
import { useAct } from "../lib/act";
import { type Fields, editOf, fieldsOf } from "../lib/edit";
import { listed } from "../lib/values";
import { type Text, useText } from "../text";
import { CustomerField } from "./CustomerField";
import { Dialog } from "./Dialog";
import { Button, Fault, Loading, Name, Note, TextField } from "./parts";
import { MovedStores } from "./MovedStores";
import { StoppedJobs } from "./StoppedJobs";
import { say } from "./toast";

type Edit = MessageInitShape<typeof RecordEditSchema>;

/** Changes the records of some devices at once, and shows before it is signed who gains or loses access. */
export function EditDevices({ devices, close }: { devices: Device[]; close: (changed: boolean) => void }): ReactElement {
	const t = useText();
	const [before] = useState(() => fieldsOf(devices));
	const [now, setNow] = useState<Fields>(before);
	const [undoing, setUndoing] = useState(false);
	const { busy, error, run } = useAct();
	const edit = undoing ? { devices: devices.map((d) => d.id), undo: true } : editOf(devices, before, now);
	const { data: preview, error: wrong, isFetching } = usePreview(edit);
	const one = devices.length === 1;
	const set = (key: keyof Fields) => (v: string) => setNow((old) => ({ ...old, [key]: v }));
	const change = async (): Promise<void> => {
		if (edit === undefined || preview === undefined) {
			return;
		}
		const { effect: done } = await api.records.change({ edit, shown: preview.shown });
		void cache.invalidateQueries({ queryKey: ["devices"] });
		close(true);
		const changed = done?.records.map((r) => r.id) ?? [];
		say(t.edit.done(changed.length), await undoOf(changed, t));
	};
	const effect = edit === undefined ? undefined : preview?.effect;
	const mixed = (key: keyof Fields): string | undefined => (now[key] === undefined ? t.edit.mixed : undefined);
	return (
		<Dialog
			open
			close={() => close(false)}
			title={one ? t.edit.title(devices[0]?.name ?? "") : t.edit.titleMany(devices.length)}
			footer={
				<>
					{!undoing && (
						<Button look="plain" className="aside" onClick={() => setUndoing(true)}>
							{t.edit.undoLast}
						</Button>
					)}
					<Button onClick={() => (undoing ? setUndoing(false) : close(false))}>{undoing ? t.edit.back : t.common.cancel}</Button>
					<Button
						look="main"
						disabled={busy || isFetching || effect === undefined || effect.records.length === 0}
						onClick={() => void run(change)}
					>
						{undoing ? t.edit.undo : t.edit.sign}
					</Button>
				</>
			}
		>
			{!undoing && <form className="stack" onSubmit={(e) => e.preventDefault()}>
				{one && <TextField label={t.common.name} value={now.name ?? ""} set={set("name")} />}
				{one ? (
					<TextField label={t.common.tags} note={t.invites.tagsNote} value={now.tags ?? ""} set={set("tags")} />
				) : (
					<div className="two">
						<TextField label={t.edit.addTags} value={now.add ?? ""} set={set("add")} />
						<TextField label={t.edit.removeTags} value={now.remove ?? ""} set={set("remove")} />
					</div>
				)}
				<div className="two">
					<TextField label={t.common.site} value={now.site ?? ""} set={set("site")} placeholder={mixed("site")} />
					<CustomerField value={now.customer ?? ""} set={set("customer")} mixed={mixed("customer")} free />
				</div>
				<TextField label={t.device.owner} value={now.owner ?? ""} set={set("owner")} placeholder={mixed("owner")} />
			</form>}
			<div aria-live="polite">
				{edit === undefined ? (
					<p className="dim">{t.edit.nothing}</p>
				) : wrong ? (
					<Fault error={wrong} />
				) : effect === undefined ? (
					<Loading rows={2} />
				) : (
					<Effect effect={effect} many={!one} />
				)}
			</div>
			{error !== null && <Fault error={error} />}
		</Dialog>
	);
}

/** Takes back the change that was just signed, and nothing that came after it: what it would do by then has to be what it does now. */
async function undoOf(devices: string[], t: Text) {
	const edit = { devices, undo: true };
	const shown = await api.records.preview({ edit }).then(
		(p) => p.shown,
		() => "", // then the dialog still offers it
	);
	if (shown === "") {
		return undefined;
	}
	return {
		word: t.edit.undo,
		act: async () => {
			await api.records.change({ edit, shown });
			void cache.invalidateQueries({ queryKey: ["devices"] });
			say(t.edit.undone(devices.length));
		},
	};
}

function usePreview(edit: Edit | undefined) {
	const wanted = useDeferredValue(edit === undefined ? "" : JSON.stringify(edit));
	return useQuery({
		queryKey: ["records", "preview", wanted],
		queryFn: async ({ signal }) => {
			// While somebody types, only the last is asked.
			await new Promise((done) => setTimeout(done, 300));
			signal.throwIfAborted();
			return api.records.preview({ edit: JSON.parse(wanted) as Edit }, { signal });
		},
		enabled: wanted !== "",
		gcTime: 10_000,
		retry: false,
	});
}

const shownRecords = 6;

/** What changes in the records, and for people. */
function Effect({ effect: e, many }: { effect: RecordEffect; many: boolean }): ReactElement {
	const t = useText();
	if (e.records.length === 0) {
		return <p className="dim">{t.edit.nothing}</p>;
	}
	return (
		<div className="stack">
			<ul className="changes">
				{e.records.slice(0, shownRecords).map((r) => (
					<li key={r.id}>
						{many && (
							<strong>
								<Name>{r.name}</Name>
							</strong>
						)}
						{r.fields.map((f) => (
							<div key={f.field} className="small">
								{t.edit.fields[f.field] ?? f.field}: <del>{listed(f.before) || "–"}</del> → <ins>{listed(f.after) || "–"}</ins>
							</div>
						))}
					</li>
				))}
				{e.records.length > shownRecords && <li className="dim small">{t.edit.more(e.records.length - shownRecords)}</li>}
			</ul>
			{e.access.length === 0 ? (
				<Note tone="ok">{t.edit.sameAccess}</Note>
			) : (
				<Note tone="warn">
					<strong>{t.edit.access}</strong>
					<ul>
						{e.access.map((a) => (
							<li key={a.text}>
								<bdi>{t.edit.gains(a.who, a.right, a.machines, a.lost)}</bdi>
							</li>
						))}
					</ul>
				</Note>
			)}
			<KeyWarnings keys={e.keys} />
			<StoppedJobs records={e.records} />
			<MovedStores records={e.records} />
		</div>
	);
}
