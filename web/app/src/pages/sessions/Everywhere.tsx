import { type ReactElement, useState } from "react";
import { oversight } from "../../api/oversight";
import { refresh, usePolled } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import type { Session } from "../../gen/local_pb";
import type { OverseeResponse } from "../../gen/oversight_pb";
import { useNow } from "../../lib/clock";
import { useCustomer } from "../../lib/customer";
import { lasted } from "../../lib/time";
import { rightWord } from "../../text/rights";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Confirm } from "../../ui/Dialog";
import { type Cell, List } from "../../ui/List";
import { Badge, Button, Card, Empty, Name, Note, TextField } from "../../ui/parts";
import { say } from "../../ui/toast";
import { Join } from "./Join";
import { useText } from "./text";

/** Each answer costs every machine a question, so a large fleet is asked less often. */
const every = (r: OverseeResponse): number => Math.min(5000 + 20 * r.answered, 120_000);

/** Who is on which machine right now, as the machines themselves say. */
export function Everywhere(): ReactElement {
	const t = useText();
	const customer = useCustomer();
	const admin = useWhoami().data?.admin ?? false;
	const now = useNow(1000);
	const all = usePolled(["oversight", customer], (call) => oversight.list({ customer }, call), { every });
	const [ending, setEnding] = useState<Session>();
	const cells: Cell<Session>[] = [
		{ header: t.sessions.technician, cell: (s) => <Name>{s.technician}</Name> },
		{ header: t.sessions.device, cell: (s) => <Name>{s.device}</Name> },
		{
			header: t.sessions.verb,
			cell: (s) => (
				<>
					<Badge>{rightWord(s.verb, t)}</Badge> {s.detail !== "" && <Name className="whole small dim">{word(t.sessions.details, s.detail)}</Name>}{" "}
					{s.offeredTo !== "" && <Name className="whole small dim">{t.sessions.offeredTo(s.offeredTo)}</Name>}
				</>
			),
		},
		{ header: t.sessions.user, hide: "m", cell: (s) => <Name>{s.osUser || "–"}</Name> },
		{ header: t.sessions.lasts, look: "num nowrap", cell: (s) => lasted(now - Number(s.since)) },
	];
	const acts: Cell<Session> = {
		header: t.terminal.watch,
		acts: true,
		cell: (s) => (
			<div className="row-acts">
				<Join session={s} />
				{admin && (
					<Button slim look="danger" onClick={() => setEnding(s)}>
						{t.sessions.end}
					</Button>
				)}
			</div>
		),
	};
	return (
		<div className="stack">
			<Answer of={all}>
				{(r) => (
					<>
						<Card flush>
							{r.sessions.length > 0 ? (
								<List rows={r.sessions} id={(s) => s.id} cells={[...cells, acts]} />
							) : (
								<Empty icon="sessions" title={t.sessions.nobodyOn(r.answered)} />
							)}
						</Card>
						<Unknown machines={r.unknown} />
					</>
				)}
			</Answer>
			{ending && <End session={ending} device={all.data?.servedBy[ending.id] ?? ending.device} close={() => setEnding(undefined)} />}
		</div>
	);
}

/** The machines whose sessions are not known, by the reason. */
function Unknown({ machines }: { machines: Record<string, string> }): ReactElement {
	const t = useText();
	const reasons = [...new Set(Object.values(machines))].sort();
	return (
		<>
			{reasons.map((why) => {
				const names = Object.keys(machines)
					.filter((name) => machines[name] === why)
					.sort();
				return (
					<Note key={why} tone="warn">
						<details open={names.length <= 10}>
							<summary>{t.sessions.unknownOn(names.length, word(t.sessions.unknownWhy, why))}</summary>
							<bdi>{names.join(", ")}</bdi>
						</details>
					</Note>
				);
			})}
		</>
	);
}

function End({ session, device, close }: { session: Session; device: string; close: () => void }): ReactElement {
	const t = useText();
	const [reason, setReason] = useState("");
	const act = async (): Promise<void> => {
		await oversight.end({ device, id: session.id, reason: reason.trim() });
		say(t.sessions.ended);
		void refresh("oversight");
	};
	return (
		<Confirm open close={close} title={t.sessions.endTitle} verb={t.sessions.end} danger act={act}>
			<p>
				<bdi>{t.sessions.endAnothers(session.technician, session.device)}</bdi>
			</p>
			<TextField label={t.sessions.endReason} value={reason} set={setReason} maxLength={100} spellCheck />
		</Confirm>
	);
}
