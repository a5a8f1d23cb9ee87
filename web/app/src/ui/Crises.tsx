import { Code, ConnectError, createClient } from "@connectrpc/connect";
import type { ReactElement } from "react";
import { transport } from "../api/clients";
import { usePolled } from "../api/polled";
import type { WhoamiResponse } from "../gen/console_pb";
import { CrisisService, type EssentialJob } from "../gen/crisis_pb";
import { useNow } from "../lib/clock";
import { href } from "../lib/router";
import { useLanguage } from "../lib/settings";
import { dayAndMinute, lasted } from "../lib/time";
import { useText } from "../text";
import { Icon } from "./Icon";

const service = createClient(CrisisService, transport);
const day = 86_400_000;

/** A banner for each crisis in force. Controllers tell only technicians and themselves. */
export function Crises({ who }: { who: WhoamiResponse }): ReactElement | null {
	const t = useText().crisis;
	const language = useLanguage();
	const { data, at, error } = usePolled(["crises"], (call) => service.list({}, call), { every: 10_000, enabled: who.technician !== "" || who.role === "controller" });
	const crises = data?.crises.filter((c) => Number(c.until) > Date.now()) ?? [];
	const asOf = Number(data?.asOf) || (error === undefined ? 0 : at);
	if (crises.length === 0) {
		// Where the node itself does not answer, the code is another, and the frame has its own banner.
		const unknown = error instanceof ConnectError && error.code === Code.Unavailable;
		return unknown ? <div className="banner quiet">{t.unknown}</div> : null;
	}
	return (
		<section className="crises" aria-label={t.everybody} tabIndex={0}>
			{crises.map((c) => (
				<div key={c.customer} className="banner">
					<Icon name="warn" />
					<div>
						<div role="status">
							<strong>
								{c.customer === "" ? t.everybody : t.of(c.customer)}: <bdi>{c.reason}</bdi>
							</strong>{" "}
							· {t.until(dayAndMinute(Number(c.until), language))} {asOf > 0 && t.asOf(dayAndMinute(asOf, language))}
						</div>
						<ul>
							{c.essential.map((job) => (
								<Essential key={job.id} job={job} />
							))}
						</ul>
					</div>
				</div>
			))}
		</section>
	);
}

function Essential({ job }: { job: EssentialJob }): ReactElement {
	const t = useText().crisis;
	const left = Number(job.deadline) - useNow(1000);
	const time = Math.abs(left) >= 3 * day ? t.days(Math.floor(Math.abs(left) / day)) : lasted(Math.abs(left));
	return (
		<li>
			<a href={href("jobs", job.id)}>
				<bdi>{job.title}</bdi>
			</a>
			: {t.progress(job.done, job.targets)}
			{job.state !== "done" && (
				<>
					, <strong role="timer">{left > 0 ? t.left(time) : t.overdue(time)}</strong>
				</>
			)}
		</li>
	);
}
