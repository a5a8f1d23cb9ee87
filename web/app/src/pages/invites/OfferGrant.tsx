import { type ReactElement, useState } from "react";
import { Meaning } from "../../access/Meaning";
import { api } from "../../api/clients";
import { customerName, refreshCustomers, useCustomers } from "../../api/customers";
import { usePolled } from "../../api/polled";
import { cache, useDevices } from "../../api/queries";
import type { GrantRequest } from "../../gen/local_pb";
import { useAct } from "../../lib/act";
import { Dialog } from "../../ui/Dialog";
import { EndedGrants } from "../../ui/EndedGrants";
import { Button, Fault } from "../../ui/parts";
import { say } from "../../ui/toast";
import { useText } from "./text";

/** A way to choose machines. Each option is a selector and its label. */
interface Way {
	word: string;
	options: [string, string][];
}

/** Offers the grant without which a technician who was just let in may do nothing. The admin chooses its machines. */
export function OfferGrant({ offer, close }: { offer: GrantRequest; close: () => void }): ReactElement {
	const t = useText();
	const devices = (useDevices().data ?? []).filter((d) => !d.revoked && d.role !== "technician");
	const customers = useCustomers().data?.customers ?? [];
	const ways: Way[] = [
		{ word: t.customers.one, options: customers.map((c) => [`customer:${c.code}`, customerName(c)]) },
		{ word: t.offer.tag, options: [...new Set(devices.flatMap((d) => d.tags))].sort().map((tag) => [`tag:${tag}`, tag]) },
		{ word: t.offer.one, options: devices.map((d) => d.name).sort().map((name) => [name, name]) },
	];
	const [chosenWay, setWay] = useState("");
	const [dst, setDst] = useState("");
	const [verbs, setVerbs] = useState<ReadonlySet<string>>(new Set(offer.verbs));
	const { busy, error, run } = useAct();
	const way = ways.find(({ word }) => word === chosenWay);

	const request = { technician: offer.technician, dst: [dst], verbs: offer.verbs.filter((v) => verbs.has(v)), users: offer.users };
	const preview = usePolled(
		["offer", JSON.stringify(request)],
		async (call) => {
			const { policy, notes, held } = await api.policy.grant({ ...request, dryRun: true }, call);
			return { notes, compared: held ? undefined : await api.meaning.compare({ policy }, call) };
		},
		{ every: 60_000, enabled: dst !== "" && verbs.size > 0 },
	);
	const give = async (): Promise<void> => {
		await api.policy.grant(request);
		void cache.invalidateQueries({ queryKey: ["policy"] });
		void refreshCustomers();
		say(t.offer.given(offer.technician));
		close();
	};
	const radio = (word: string, selector: string): ReactElement => (
		<label key={word}>
			<input type="radio" name="where" checked={chosenWay === word} onChange={() => (setWay(word), setDst(selector))} />
			{word}
		</label>
	);
	return (
		<Dialog
			open
			close={close}
			title={t.offer.title(offer.technician)}
			footer={
				<>
					<Button onClick={close}>{t.offer.later}</Button>
					<Button look="main" disabled={busy || preview.data === undefined} onClick={() => void run(give)}>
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
						{ways.map(({ word, options }) => options.length > 0 && radio(word, ""))}
						{radio(t.offer.all, "*")}
					</div>
					{way && (
						<select className="input" aria-label={way.word} value={dst} onChange={(e) => setDst(e.target.value)}>
							<option value="">{t.common.choose}</option>
							{way.options.map(([selector, label]) => (
								<option key={selector} value={selector}>
									{label}
								</option>
							))}
						</select>
					)}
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
			<div role="status">{preview.data?.compared && <Meaning compared={preview.data.compared} />}</div>
			{preview.error !== undefined && <Fault error={preview.error} />}
			<EndedGrants notes={preview.data?.notes ?? []} />
			{error !== null && <Fault error={error} />}
		</Dialog>
	);
}
