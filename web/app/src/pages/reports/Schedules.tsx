import { type ReactElement, useState } from "react";
import { refresh } from "../../api/polled";
import { reportService } from "../../api/reports";
import { belongsTo, useCustomer } from "../../lib/customer";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Confirm } from "../../ui/Dialog";
import { Button, Card, Empty, Name, Note, Time } from "../../ui/parts";
import { page } from "./page";
import { useSchedules } from "./queries";
import { useText } from "./text";

/** The reports that go out by mail. */
export function Schedules(): ReactElement {
	const t = useText();
	const w = t.reports;
	const [deleting, setDeleting] = useState<string>();
	const customer = useCustomer();
	const ofCustomer = (term: string): boolean => term.startsWith(`site:${customer}/`) || (term.startsWith("customer:") && belongsTo(customer, term.slice("customer:".length)));
	return (
		<Card title={w.schedules} flush>
			<Answer of={useSchedules()}>
				{(all) => {
					const schedules = all.filter((s) => customer === "" || s.selector.some(ofCustomer));
					return schedules.length === 0 ? (
						<Empty icon={page.icon} title={w.noSchedules}>
							{w.noSchedulesHint}
						</Empty>
					) : (
						<ul className="todo">
							{schedules.map((s) => (
								<li key={s.name} className="still">
									<div>
										<strong>
											<Name>{s.name}</Name>
										</strong>
										<p className="dim small">
											<Name className="whole">{`${word(w.names, s.report)} · ${s.selector.join(", ") || t.offer.all} → ${s.to.join(", ")}`}</Name>
										</p>
										<p className="dim small">
											{word(w.intervals, s.every)}, {s.at} {s.timezone || "UTC"} · {w.next} <Time ms={Number(s.next)} />
										</p>
										{s.problem !== "" && (
											<Note tone="bad">
												<strong>{w.mayNotArrive}</strong> <bdi lang="en">{s.problem}</bdi>
											</Note>
										)}
									</div>
									<Button slim icon="trash" aria-label={`${t.fleet.delete}: ${s.name}`} onClick={() => setDeleting(s.name)} />
								</li>
							))}
						</ul>
					);
				}}
			</Answer>
			{deleting !== undefined && (
				<Confirm
					open
					danger
					close={() => setDeleting(undefined)}
					title={t.fleet.deleteTitle(deleting)}
					verb={t.fleet.delete}
					act={() => reportService.deleteSchedule({ name: deleting }).then(() => refresh("schedules"))}
				>
					<p>{w.deleteWhat}</p>
				</Confirm>
			)}
		</Card>
	);
}
