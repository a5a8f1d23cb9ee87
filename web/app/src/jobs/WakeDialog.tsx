import { createClient } from "@connectrpc/connect";
import { type ReactElement, useEffect, useState } from "react";
import { transport } from "../api/clients";
import { hintOf } from "../api/fault";
import { useOutage } from "../api/jobs";
import { refresh } from "../api/polled";
import { type WakeResult, WakeService, WakeState } from "../gen/wake_pb";
import { useAct } from "../lib/act";
import { useText } from "../text";
import { useJobText } from "../text/jobs";
import { Dialog } from "../ui/Dialog";
import { Button, Fault, Loading, Note } from "../ui/parts";
import { withoutName } from "./answers";
import { Machines } from "./parts";

const waker = createClient(WakeService, transport);

/** Shows who would wake which machine, and then who has. */
export function WakeDialog({ selector, close }: { selector: string[]; close: () => void }): ReactElement {
	const t = useText();
	const w = useJobText().wake;
	const [results, setResults] = useState<WakeResult[]>();
	const { busy, error, run } = useAct();
	const outage = useOutage();
	const ask = (dryRun: boolean): Promise<void> => run(async () => setResults((await waker.wake({ selector, dryRun })).results));
	useEffect(() => void ask(true), []);
	const planned = results?.some((r) => r.state === WakeState.PLANNED) ?? false;
	const groups = new Map<string, WakeResult[]>();
	for (const r of results ?? []) {
		const key = `${r.state} ${r.via} ${withoutName(r.reason, r.device)}`;
		groups.set(key, [...(groups.get(key) ?? []), r]);
	}
	const sentence = ({ state, via }: WakeResult): string =>
		state === WakeState.ONLINE ? w.awake : state === WakeState.PLANNED ? w.planned(via) : state === WakeState.SENT ? w.sent(via) : w.cannot;
	return (
		<Dialog
			open
			close={close}
			title={w.title}
			footer={
				<>
					<Button onClick={close}>{planned ? t.common.cancel : t.common.close}</Button>
					{planned && (
						<Button look="main" disabled={busy} onClick={() => void ask(false).then(() => refresh("jobs"))}>
							{w.sign}
						</Button>
					)}
				</>
			}
		>
			<p>{w.what}</p>
			{outage && <Note tone="warn">{w.outage}</Note>}
			{results === undefined && error === null && <Loading rows={2} />}
			<div className="stack" role="status">
				{[...groups].map(([key, [first, ...others]]) => {
					const text = (said: string): string => (first && others.length > 0 ? withoutName(said, first.device) : said);
					return (
						first && (
							<Note key={key} tone={first.state === WakeState.SENT ? "ok" : first.state >= WakeState.NO_NEIGHBOUR ? "warn" : undefined}>
								<strong>
									<bdi>{sentence(first)}</bdi>
								</strong>
								<Machines names={[first, ...others].map((r) => r.device)} />
								<bdi className="sentence">{text(first.reason)}</bdi>
								{hintOf(first.hint) !== "" && (
									<div>
										{t.common.try} {text(hintOf(first.hint))}
									</div>
								)}
							</Note>
						)
					);
				})}
			</div>
			{error !== null && <Fault error={error} />}
		</Dialog>
	);
}
