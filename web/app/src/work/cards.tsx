import type { ReactElement } from "react";
import { useCustomerNames } from "../api/customers";
import type { ListResponse } from "../gen/snapshots_pb";
import { useNow } from "../lib/clock";
import { href, hrefWith } from "../lib/router";
import { word } from "../text/word";
import { Answer } from "../ui/Answer";
import { NodeText } from "../ui/NodeText";
import { Badge, Card, Name, Time } from "../ui/parts";
import { standing, tones } from "./backups";
import { type Scope, useBackups, useQueue } from "./queries";
import { useWorkText } from "./text";
import { TicketState, undeliveredBeyond } from "./TicketState";

/** The first tickets of a scope's queue. */
export function TicketsCard({ scope }: { scope: Scope }): ReactElement {
	const t = useWorkText();
	const w = t.work;
	const nameOf = useCustomerNames();
	const showsCustomers = scope.customer === "" && scope.device === undefined;
	return (
		<Card title={w.tickets} actions={<a href={hrefWith("tickets", { device: scope.device?.id })}>{w.allTickets}</a>} flush>
			<Answer of={useQueue(scope)} rows={2}>
				{(list) => (
					<>
						{list.total === 0 && list.warnings.length === 0 && <p className="pad dim">{w.noTickets}</p>}
						<ul className="todo">
							{list.tickets.map((ticket) => {
								const { title = "", customer = "", device = "" } = ticket.opening ?? {};
								const about = [showsCustomers && nameOf(customer), scope.device === undefined && device, ticket.assignee && `→ ${ticket.assignee}`].filter(Boolean).join(" · ");
								return (
									<Line key={ticket.id} to={href("tickets", ticket.id)} {...{ title, about }} time={ticket.deadline} timeLabel={w.due}>
										<TicketState ticket={ticket} />
									</Line>
								);
							})}
						</ul>
						{list.total > list.tickets.length && <footer>{t.edit.more(list.total - list.tickets.length)}</footer>}
						{undeliveredBeyond(list, list.tickets).slice(0, 3).map((id) => (
							<footer key={id}>
								<a href={href("tickets", id)}>{w.undelivered(id)}</a>
							</footer>
						))}
						{list.warnings.map((warning) => (
							<footer key={warning}>
								<NodeText text={warning} />
							</footer>
						))}
					</>
				)}
			</Answer>
		</Card>
	);
}

const shownBackups = 5;

/** The backups of a customer or a device, the worst first, with the servers that have no plan. */
export function BackupsCard({ scope }: { scope: Scope }): ReactElement {
	const t = useWorkText();
	const w = t.work;
	const now = useNow(30_000);
	const all = hrefWith("backups", { device: scope.device?.id });
	const linesOf = ({ rows, unplanned }: ListResponse) => {
		const planned = rows.filter((r) => !r.retired).map((r) => {
			const [state, tone] = standing(r, now);
			const to = r.lastBackup > 0n ? href("backups", r.node, r.plan) : hrefWith("backups", { device: r.node });
			return { key: `${r.node} ${r.plan} ${r.store}`, to, title: r.device, about: r.plan, time: r.lastBackup, state: word(w.backupStates, state), tone };
		});
		const without = unplanned.map((s) => ({ key: s.node, to: hrefWith("backups", { device: s.node }), title: s.device, about: "", time: 0n, state: w.noPlan, tone: "warn" as const }));
		return [...planned, ...without].sort((a, b) => tones.indexOf(a.tone) - tones.indexOf(b.tone));
	};
	return (
		<Card title={w.backups} actions={<a href={all}>{w.allBackups}</a>} flush>
			<Answer of={useBackups(scope)} rows={2}>
				{(list) => {
					const lines = linesOf(list);
					return (
						<>
							{lines.length === 0 && !list.withoutController && <p className="pad dim">{w.noBackups}</p>}
							<ul className="todo">
								{lines.slice(0, shownBackups).map(({ key, state, tone, ...line }) => (
									<Line key={key} {...line} timeLabel={w.lastBackup}>
										<Badge tone={tone}>{state}</Badge>
									</Line>
								))}
							</ul>
							{lines.length > shownBackups && <footer>{t.edit.more(lines.length - shownBackups)}</footer>}
							{list.withoutController && <footer>{w.backupsWithoutController}</footer>}
						</>
					);
				}}
			</Answer>
		</Card>
	);
}

/** A line of either card. children are its badges, and a time of 0 is not shown. */
function Line({ to, title, about, time, timeLabel, children }: { to: string; title: string; about: string; time: bigint; timeLabel: string; children: ReactElement }): ReactElement {
	return (
		<li>
			<a href={to}>
				<div>
					<strong>
						<Name>{title}</Name>
					</strong>
					<div className="dim small">
						<Name className="whole">{about}</Name>
						{about !== "" && time > 0n && " · "}
						{time > 0n && (
							<>
								{timeLabel} <Time ms={Number(time)} />
							</>
						)}
					</div>
				</div>
				<span className="badges">{children}</span>
			</a>
		</li>
	);
}
