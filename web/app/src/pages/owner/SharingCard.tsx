import type { ReactElement } from "react";
import { refresh, usePolled } from "../../api/polled";
import { privateFacts } from "../../device/facts";
import { Sharing } from "../../gen/inventory_pb";
import { useAct } from "../../lib/act";
import { Facts } from "../../ui/Facts";
import { Badge, Button, Card, Fault, Time } from "../../ui/parts";
import { sharingService } from "./queries";
import { useText } from "./text";

/** Asks the owner of a private machine, showing all that would be sent. Neither answer is suggested. */
export function SharingCard(): ReactElement | null {
	const t = useText();
	const w = t.sharing;
	const { data: status, error: unread } = usePolled(["sharing"], (call) => sharingService.getSharing({}, call), { every: 15_000 });
	const { busy, error, run } = useAct();
	if (status === undefined || status.sharing === Sharing.UNSPECIFIED) {
		return unread === undefined ? null : <Fault error={unread} />;
	}
	const state = status.sharing === Sharing.ON ? "on" : status.sharing === Sharing.OFF ? "off" : "notAsked";
	const answer = (on: boolean) => () => void run(() => sharingService.setSharing({ on }).then(() => refresh("sharing")));
	const sent = status.sent.find((s) => s.inventory?.sharing === Sharing.ON);
	return (
		<Card title={state === "notAsked" ? w.question : w.title} actions={<Badge tone={state === "off" ? "" : "accent"}>{w.states[state]}</Badge>}>
			<div className="stack">
				<p>{w.what[state]}</p>
				{status.preview && <Facts list={privateFacts(status.preview, t)} />}
				<div className="bar">
					<Button disabled={busy} onClick={answer(state !== "on")}>
						{state === "on" ? w.stop : w.share}
					</Button>
					{state === "notAsked" && (
						<Button disabled={busy} onClick={answer(false)}>
							{w.decline}
						</Button>
					)}
					{sent && (
						<span className="dim small">
							{w.lastSent} <Time ms={Number(sent.time)} />
						</span>
					)}
				</div>
				{error !== null && <Fault error={error} />}
			</div>
		</Card>
	);
}
