import type { ReactElement } from "react";
import { api } from "../api/clients";
import { useReceivers } from "../api/fleet";
import { refresh } from "../api/polled";
import { useWhoami } from "../api/queries";
import type { ReceiverState } from "../gen/notify_pb";
import { useAct } from "../lib/act";
import { href } from "../lib/router";
import { useText } from "../text";
import { Answer } from "../ui/Answer";
import { Badge, Button, Card, Empty, Fault, Name, Note, Time } from "../ui/parts";
import { say } from "../ui/toast";

/** Who is notified, and whether the last message got there. */
export function Receivers(): ReactElement {
	const w = useText().receivers;
	return (
		<Card flush>
			<Answer of={useReceivers()}>
				{(receivers) =>
					receivers.length === 0 ? (
						<Empty icon="invites" title={w.none}>
							{w.noneHint}
						</Empty>
					) : (
						<ul className="todo">
							{receivers.map((r) => (
								<Item key={r.name} receiver={r} />
							))}
						</ul>
					)
				}
			</Answer>
			<HowToChange command="warren alerts notify apply FILE" />
		</Card>
	);
}

/** Warns an admin while alerts would reach nobody. */
export function NoReceivers(): ReactElement | null {
	const w = useText().receivers;
	const receivers = useReceivers(useWhoami().data?.admin ?? false).data;
	return receivers?.length === 0 ? (
		<Note tone="warn">
			{w.none}. <a href={href("alerts", "receivers")}>{w.add}</a>
		</Note>
	) : null;
}

export function HowToChange({ command }: { command: string }): ReactElement {
	const t = useText();
	return (
		<footer>
			{t.alerts.howToChange} <code>{command}</code>
			<a href="/docs/alerts" target="_blank" rel="noreferrer">
				{t.nav.manual}
			</a>
		</footer>
	);
}

function Item({ receiver: r }: { receiver: ReceiverState }): ReactElement {
	const w = useText().receivers;
	const admin = useWhoami().data?.admin;
	const { busy, error, run } = useAct();
	const test = async (): Promise<void> => {
		const { receivers } = await api.notify.test({ receiver: r.name });
		if (receivers.every((x) => x.error === "")) {
			say(w.tested(r.name));
		}
		await refresh("receivers");
	};
	return (
		<li className="still">
			<div>
				<p className="bar">
					<strong>
						<Name>{r.name}</Name>
					</strong>
					<Name className="dim">{r.kind}</Name>
					{r.error !== "" ? <Badge tone="bad">{w.failing}</Badge> : r.lastSuccess > 0n ? <Badge tone="ok">{w.working}</Badge> : <Badge>{w.unused}</Badge>}
				</p>
				{r.error !== "" && (
					<p className="small">
						<Name className="whole attention">{r.error}</Name> (<Time ms={Number(r.lastAttempt)} />)
					</p>
				)}
				{r.lastSuccess > 0n && (
					<p className="dim small">
						{w.delivered} <Time ms={Number(r.lastSuccess)} />
					</p>
				)}
				{error !== null && <Fault error={error} />}
			</div>
			{admin && (
				<Button slim disabled={busy} onClick={() => void run(test)}>
					{w.test}
				</Button>
			)}
		</li>
	);
}
