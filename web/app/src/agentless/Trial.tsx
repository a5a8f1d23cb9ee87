import { type ReactElement, useEffect, useState } from "react";
import { sourceService } from "../api/sources";
import { PollState } from "../gen/poll_pb";
import type { TryResponse } from "../gen/sources_pb";
import { useAct } from "../lib/act";
import { useText } from "../text";
import { Dialog } from "../ui/Dialog";
import { Button, Fault, Name, Note } from "../ui/parts";

/** What one poll has found, or why it has found nothing. */
export function Trial({ answer: { poll, poller } }: { answer: TryResponse }): ReactElement {
	const w = useText().agentless;
	const [tone, verdict] =
		poll?.state === PollState.ONLINE
			? ([poll.inventory?.unread.length ? "warn" : "ok", w.passed] as const)
			: poll?.state === PollState.OFFLINE
				? (["bad", w.failed] as const)
				: (["warn", w.notPolled] as const);
	const unread = poll?.inventory?.unread.map((u) => w.unread(u.section, u.reason)) ?? [];
	return (
		<Note tone={tone}>
			<strong>
				<bdi>{verdict(poller)}</bdi>
			</strong>
			<ul>
				{[poll?.reason ?? "", ...(poll?.findings ?? []), ...unread].filter(Boolean).map((line, i) => (
					<li key={i}>
						<Name className="whole">{line}</Name>
					</li>
				))}
			</ul>
		</Note>
	);
}

/** Polls a stored source once. */
export function TestDialog({ source, close }: { source: string; close: () => void }): ReactElement {
	const t = useText();
	const [answer, setAnswer] = useState<TryResponse>();
	const { busy, error, run } = useAct();
	const test = (): Promise<void> =>
		run(async () => {
			setAnswer(undefined);
			setAnswer(await sourceService.try({ what: { case: "name", value: source } }));
		});
	useEffect(() => void test(), []);
	return (
		<Dialog
			open
			close={close}
			title={t.agentless.testIt(source)}
			footer={
				<>
					<Button icon="refresh" aria-disabled={busy} onClick={() => busy || void test()}>
						{t.common.again}
					</Button>
					<Button onClick={close}>{t.common.close}</Button>
				</>
			}
		>
			<div role="status">{busy ? <Note>{t.agentless.testing}</Note> : answer && <Trial answer={answer} />}</div>
			{error !== null && <Fault error={error} />}
		</Dialog>
	);
}
