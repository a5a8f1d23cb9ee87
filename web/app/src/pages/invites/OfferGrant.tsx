import { useQuery } from "@tanstack/react-query";
import { type ReactElement, useState } from "react";
import { api } from "../../api/clients";
import { cache, useDevices } from "../../api/queries";
import type { GrantRequest } from "../../gen/local_pb";
import { useAct } from "../../lib/act";
import { Dialog } from "../../ui/Dialog";
import { EndedGrants } from "../../ui/EndedGrants";
import { Button, Fault } from "../../ui/parts";
import { say } from "../../ui/toast";
import { useText } from "./text";

type Where = "all" | "tag" | "one";

/** Offers the grant without which a technician who was just let in may do nothing. */
export function OfferGrant({ offer, close }: { offer: GrantRequest; close: () => void }): ReactElement {
	const t = useText();
	const devices = (useDevices().data ?? []).filter((d) => !d.revoked && d.role !== "technician");
	const tags = [...new Set(devices.flatMap((d) => d.tags))].sort();
	const names = devices.map((d) => d.name).sort();
	const [where, setWhere] = useState<Where>("all");
	const [tag, setTag] = useState("");
	const [one, setOne] = useState("");
	const [verbs, setVerbs] = useState<ReadonlySet<string>>(new Set(offer.verbs));
	const { busy, error, run } = useAct();
	const preview = useQuery({ queryKey: ["offer", offer.technician], queryFn: () => api.policy.grant({ ...offer, dryRun: true }) });
	const dst = { all: "*", tag: `tag:${tag || tags[0] || ""}`, one: one || names[0] || "" }[where];
	const give = async (): Promise<void> => {
		await api.policy.grant({ technician: offer.technician, dst: [dst], verbs: offer.verbs.filter((v) => verbs.has(v)), users: offer.users });
		void cache.invalidateQueries({ queryKey: ["policy"] });
		say(t.offer.given(offer.technician));
		close();
	};
	const places: [Where, string, boolean][] = [
		["all", t.offer.all, true],
		["tag", t.offer.tag, tags.length > 0],
		["one", t.offer.one, names.length > 0],
	];
	return (
		<Dialog
			open
			close={close}
			title={t.offer.title(offer.technician)}
			footer={
				<>
					<Button onClick={close}>{t.offer.later}</Button>
					<Button look="main" disabled={busy || verbs.size === 0} onClick={() => void run(give)}>
						{t.offer.give}
					</Button>
				</>
			}
		>
			<p>{t.offer.what(offer.technician)}</p>
			<fieldset>
				<legend>{t.offer.where}</legend>
				<div className="stack">
					<div className="radio-row three">
						{places.map(
							([w, word, there]) =>
								there && (
									<label key={w}>
										<input type="radio" name="where" checked={where === w} onChange={() => setWhere(w)} />
										{word}
									</label>
								),
						)}
					</div>
					{where === "tag" && <Choice label={t.offer.tag} list={tags} value={tag} set={setTag} />}
					{where === "one" && <Choice label={t.offer.one} list={names} value={one} set={setOne} />}
				</div>
			</fieldset>
			<fieldset>
				<legend>{t.offer.may(offer.technician)}</legend>
				<div className="verbs">
					{offer.verbs.map((v) => (
						<label key={v} className="check">
							<input
								type="checkbox"
								checked={verbs.has(v)}
								onChange={() =>
									setVerbs((old) => {
										const next = new Set(old);
										return next.delete(v) ? next : next.add(v);
									})
								}
							/>
							{t.edit.rights[v] ?? v}
						</label>
					))}
				</div>
			</fieldset>
			<EndedGrants notes={preview.data?.notes ?? []} />
			{error !== null && <Fault error={error} />}
		</Dialog>
	);
}

function Choice(props: { label: string; list: string[]; value: string; set: (v: string) => void }): ReactElement {
	return (
		<select className="input" aria-label={props.label} value={props.value || props.list[0]} onChange={(e) => props.set(e.target.value)}>
			{props.list.map((x) => (
				<option key={x}>{x}</option>
			))}
		</select>
	);
}
