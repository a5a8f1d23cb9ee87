import { type ReactElement, useState } from "react";
import { useReceivers } from "../../api/fleet";
import { refresh } from "../../api/polled";
import { reportService } from "../../api/reports";
import type { ReportSchedule } from "../../gen/report_pb";
import { href } from "../../lib/router";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Dialog } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { Empty, Name, TextField } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { useSchedules } from "./queries";
import { useText } from "./text";

/** Has the report that was chosen sent by mail. */
export function ScheduleDialog(props: { choice: Pick<ReportSchedule, "report" | "format" | "selector" | "timezone" | "language">; customer: string; close: () => void }): ReactElement {
	const t = useText();
	const w = t.reports;
	const { choice, customer, close } = props;
	const summary = choice.report === "summary";
	const receivers = useReceivers();
	const mail = receivers.data?.filter((r) => r.kind === "mail").map((r) => r.name) ?? [];
	const [name, setName] = useState([customer, choice.report].filter(Boolean).join("-"));
	const [to = mail[0], setTo] = useState<string>();
	const [every, setEvery] = useState(summary ? "month" : "week");
	const [at, setAt] = useState("07:00");
	const taken = useSchedules().data?.some((s) => s.name === name);
	if (to === undefined) {
		return (
			<Dialog open close={close} title={w.schedule}>
				<Answer of={receivers}>
					{() => <Empty icon="invites" title={w.noMail} action={<a href={href("alerts", "receivers")}>{t.receivers.add}</a>} />}
				</Answer>
			</Dialog>
		);
	}
	const submit = (): Promise<void> => reportService.putSchedule({ ...choice, name, to: [to], every, at }).then(() => refresh("schedules"));
	return (
		<FormDialog title={w.schedule} verb={t.edit.sign} close={close} submit={submit}>
			<TextField label={t.common.name} note={taken ? w.replaces : t.first.meshNote} value={name} set={setName} required autoFocus />
			<Select label={w.to} value={to} set={setTo} options={mail.map((r) => [r, r])} />
			<div className="two">
				<Select label={w.interval} value={every} set={setEvery} options={Object.entries(w.intervals).filter(([key]) => !summary || key === "month")} />
				<TextField type="time" label={w.at} note={choice.timezone || w.theirZone} value={at} set={setAt} required />
			</div>
			<p>
				<Name className="whole">{`${word(w.names, choice.report)} · ${choice.selector.join(", ") || t.offer.all} → ${to}`}</Name>
			</p>
		</FormDialog>
	);
}
