import type { ReactElement } from "react";
import { useRegister } from "../api/register";
import { patience, savings } from "../api/savings";
import type { Row } from "../gen/register_pb";
import type { LicenceSeats } from "../gen/savings_pb";
import { useWords } from "../text/register";
import { useText } from "../text/seats";
import { Answer } from "./Answer";
import { Facts } from "./Facts";
import { Meter } from "./Meter";
import { NodeText } from "./NodeText";
import { Badge, Card, Note } from "./parts";

/** A card with the seats of a licence; nothing for any other row. */
export function Seats({ row }: { row: Row }): ReactElement | null {
	const w = useText().seats;
	const enabled = row.table === "contracts" && Boolean(row.fields.kind === "licence" || row.fields.seats || row.fields.program);
	const answer = useRegister(["seats", row.id], (call) => savings.seats({ row: row.id }, { ...call, timeoutMs: patience }), { enabled, every: 300_000 });
	return !enabled ? null : (
		<Card title={w.title}>
			<Answer of={answer} rows={2}>
				{(counted) => (counted.lapsed ? <p className="dim">{w.lapsed}</p> : <Counted of={counted} />)}
			</Answer>
		</Card>
	);
}

function Counted({ of }: { of: LicenceSeats }): ReactElement {
	const w = useText().seats;
	const { number } = useWords();
	const { used, seats, unused = 0, over = 0 } = of;
	const more = (used ?? 0) - of.machines.length;
	return (
		<div className="stack">
			{of.unchecked !== "" && (
				<Note tone="warn">
					{w.unchecked} <NodeText text={of.unchecked} />
				</Note>
			)}
			{used === undefined ? (
				of.unchecked === "" && <p className="dim">{w.noMatch}</p>
			) : (
				<div>
					<div className="bar">
						<strong>{seats === undefined ? w.usedOnly(number(used)) : w.used(number(used), number(seats))}</strong>
						{unused > 0 && <Badge>{w.unused(number(unused))}</Badge>}
						{over > 0 && <Badge tone="bad">{w.over(number(over))}</Badge>}
					</div>
					{seats !== undefined && <Meter ratio={used / Math.max(seats, 1)} tone={over > 0 ? "bad" : ""} />}
				</div>
			)}
			<Facts
				list={[
					[w.programs, of.programs.join(", ")],
					[w.installed, of.machines.join(", ") + (more > 0 ? ` ${w.andMore(number(more))}` : "")],
					[w.unknown, of.unknownMachines > 0 && w.mayTake(number(of.unknownMachines))],
				]}
			/>
			{of.sharedWith > 0 && <p className="dim small">{w.shared(of.sharedWith + 1)}</p>}
		</div>
	);
}
