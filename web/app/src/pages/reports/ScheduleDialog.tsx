import { type ReactElement, useState } from "react";
import { itemsOf, routesTo, valuesOf } from "../../alerts/file";
import { ownerOf } from "../../alerts/OwnReceivers";
import { useReceiversFile } from "../../alerts/ReceiversForm";
import { useCustomerNames } from "../../api/customers";
import { useReceivers } from "../../api/fleet";
import { refresh } from "../../api/polled";
import { reportService } from "../../api/reports";
import type { ReportSchedule } from "../../gen/report_pb";
import { useOpened } from "../../lib/opened";
import { href } from "../../lib/router";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Dialog } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { Empty, Name, Note, TextField } from "../../ui/parts";
import { Select, soleOf } from "../../ui/Select";
import { useSchedules } from "./queries";
import { useText } from "./text";

/** Has the report that was chosen sent by mail. */
export function ScheduleDialog(props: { choice: Pick<ReportSchedule, "report" | "format" | "selector" | "timezone" | "language">; customer: string; close: () => void }): ReactElement {
	const t = useText();
	const w = t.reports;
	const { choice, customer, close } = props;
	const summary = choice.report === "summary";
	const receivers = useReceivers();
	const file = useReceiversFile().data;
	const nameOf = useCustomerNames();
	// Managers choose the addresses of a customer's own receivers, which get no reports.
	const mail = receivers.data?.filter((r) => r.kind === "mail" && ownerOf(r.name) === "") ?? [];
	// Only a receiver whose routes are for just what the report covers is preselected.
	const fitting = mail.filter((r) => r.customers.join() === customer && routesTo(file, r.name).length > 0);
	const [name, setName] = useState([customer, choice.report].filter(Boolean).join("-"));
	const [to = soleOf(fitting)?.name, setTo] = useState<string>();
	const [every, setEvery] = useState(summary ? "month" : "week");
	const [at, setAt] = useState("07:00");
	const taken = useOpened(useSchedules().data)?.find((s) => s.name === name);
	if (mail.length === 0) {
		return (
			<Dialog open close={close} title={w.schedule}>
				<Answer of={receivers}>
					{() => <Empty icon="invites" title={w.noMail} action={<a href={href("alerts", "receivers")}>{t.receivers.add}</a>} />}
				</Answer>
			</Dialog>
		);
	}
	const onlyFor = mail.find((r) => r.name === to)?.customers ?? [];
	const isForOthers = onlyFor.length > 0 && (customer === "" ? choice.selector.length === 0 : !onlyFor.includes(customer));
	const addresses = valuesOf(itemsOf(file, "receivers").find((r) => r.id === to)?.fields.mail).join(", ");
	const options = mail.map((r): [string, string] => [r.name, r.customers.length === 0 ? r.name : `${r.name} (${r.customers.map(nameOf).join(", ")})`]);
	const submit = (): Promise<void> => reportService.putSchedule({ ...choice, name, to: [to ?? ""], every, at, ifRevision: taken?.revision ?? 0n }).then(() => refresh("schedules"));
	return (
		<FormDialog title={w.schedule} verb={t.edit.sign} close={close} submit={submit} waiting={isForOthers}>
			<TextField label={t.common.name} note={taken ? w.replaces : t.first.meshNote} value={name} set={setName} required autoFocus />
			<Select label={w.to} note={addresses || undefined} value={to} set={setTo} options={options} />
			{isForOthers && (
				<Note tone="warn">
					<bdi>{w.forOthers(to ?? "", onlyFor.map(nameOf).join(", "))}</bdi>
				</Note>
			)}
			<div className="two">
				<Select label={w.interval} value={every} set={setEvery} options={Object.entries(w.intervals).filter(([key]) => !summary || key === "month")} />
				<TextField type="time" label={w.at} note={choice.timezone || w.theirZone} value={at} set={setAt} required />
			</div>
			<p>
				<Name className="whole">{`${word(w.names, choice.report)} · ${choice.selector.join(", ") || t.offer.all} → ${to ?? "…"}`}</Name>
			</p>
		</FormDialog>
	);
}
