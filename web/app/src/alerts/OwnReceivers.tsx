import { type ReactElement, useState } from "react";
import { useReceivers } from "../api/fleet";
import { useWhoami } from "../api/queries";
import type { ReceiversFile, ReceiversItem } from "../gen/receivers_pb";
import { Answer } from "../ui/Answer";
import { Button, Name, TextField } from "../ui/parts";
import { Choice, ListField, Several, useDraft } from "./fields";
import { type Edit, itemsOf, routesTo, valuesOf } from "./file";
import { useRouteWords } from "./forms";
import { ReceiversForm, useCustomersFile } from "./ReceiversForm";
import { useText } from "./text";

/** The codes of the customers whose own receivers are shown: those that a manager manages, or for an admin those that have any. */
export function useOwners(): string[] {
	const who = useWhoami().data;
	const receivers = useReceivers(who?.admin ?? false).data ?? [];
	if (who?.admin) {
		return [...new Set(receivers.flatMap((r) => ownerOf(r.name) || []))];
	}
	return who?.mandates.map((m) => m.customer) ?? [];
}

/** The code in the name of a customer's own receiver, or "". */
export const ownerOf = (receiver: string): string => receiver.slice(0, Math.max(0, receiver.indexOf(":")));

/** The mail receivers in a customer's own file, with the forms that change them. */
export function OwnReceivers({ customer }: { customer: string }): ReactElement {
	const w = useText().told;
	const words = useRouteWords();
	const admin = useWhoami().data?.admin;
	const [form, setForm] = useState<{ item?: ReceiversItem; removes?: boolean }>();
	const close = (): void => setForm(undefined);
	return (
		<Answer of={useCustomersFile(customer)} rows={1}>
			{(file) => (
				<div className="stack">
					<p className="dim">{w.ownWhat}</p>
					{itemsOf(file, "receivers").map((item) => (
						<div key={item.id} className="bar">
							<strong>
								<Name>{item.id}</Name>
							</strong>
							<Name className="dim whole">{[valuesOf(item.fields.mail).join(", "), ...routesTo(file, item.id).map((route) => words(route, file))].join(" · ")}</Name>
							<Button slim onClick={() => setForm({ item })}>
								{w.change}
							</Button>
							<Button slim onClick={() => setForm({ item, removes: true })}>
								{w.remove}
							</Button>
						</div>
					))}
					{!admin && (
						<div>
							<Button onClick={() => setForm({})}>{w.add}</Button>
						</div>
					)}
					{form?.removes && form.item && (
						<ReceiversForm title={w.removeReceiver(form.item.id)} owner={customer} edits={() => [{ section: "receivers", id: form.item?.id, remove: true }]} {...{ file, close }}>
							<p>{w.removeWhat}</p>
						</ReceiversForm>
					)}
					{form && !form.removes && <MailDialog item={form.item} {...{ customer, file, close }} />}
				</div>
			)}
		</Answer>
	);
}

function MailDialog({ customer, file, item, close }: { customer: string; file: ReceiversFile; item?: ReceiversItem; close: () => void }): ReactElement {
	const t = useText();
	const w = t.told;
	const receiver = useDraft(item?.fields);
	const route = useDraft({});
	const tickets = receiver.get("tickets") !== "";
	const edits = (): Edit[] => [
		{ section: "receivers", id: item?.id, fields: receiver.changes() },
		...(item ? [] : [{ section: "routes" as const, fields: { ...(tickets ? {} : route.changes()), to: receiver.get("name") } }]),
	];
	return (
		<ReceiversForm title={item ? w.changeReceiver(item.id) : w.add} owner={customer} {...{ file, edits, close }}>
			<TextField label={t.common.name} {...receiver.of("name")} required autoFocus />
			<ListField label={w.addresses} note={w.commas} {...receiver.of("mail")} required />
			<Choice label={w.gets} {...receiver.of("tickets")} options={w.contents} />
			{tickets && <p className="dim small">{w.ticketsNote}</p>}
			<Choice label={w.language} {...receiver.of("language")} options={w.languages} />
			{!item && !tickets && <Several label={w.severities} note={w.anyOf} {...route.of("severity")} options={Object.entries(t.alerts.severities)} />}
		</ReceiversForm>
	);
}
