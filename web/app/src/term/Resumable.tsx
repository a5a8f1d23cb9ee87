import { type ReactElement, type ReactNode, useState } from "react";
import { endTerminal, useDevices, useHeldTerminals } from "../api/queries";
import type { HeldTerminal } from "../gen/terminal_pb";
import { deviceOf } from "../lib/named";
import { useStore } from "../lib/store";
import { useText } from "../text";
import { Confirm } from "../ui/Dialog";
import { List } from "../ui/List";
import { Button, Card, Fault, Name, Note, Time } from "../ui/parts";
import { say } from "../ui/toast";
import { resumeTerminal, terminals } from "./tabs";

/** Gives the function that takes a held terminal over. */
export function useResume(): (held: HeldTerminal) => void {
	const devices = useDevices().data ?? [];
	return (h) => resumeTerminal({ device: deviceOf(devices, h.device)?.id ?? h.device, name: h.device, osUser: h.osUser, terminal: h.id });
}

/** The terminals that a device, or any device, holds and this page is not connected to. Nothing if there are none. */
export function Resumable({ device = "", resumed }: { device?: string; resumed?: () => void }): ReactElement | null {
	const t = useText();
	const w = t.resumable;
	const { data, error } = useHeldTerminals(device);
	const resume = useResume();
	const tabs = useStore(terminals).filter((tab) => tab.phase !== "ended" && tab.phase !== "detached");
	const [ending, setEnding] = useState<HeldTerminal>();
	const rows = data?.terminals.filter((h) => !tabs.some((tab) => tab.terminal === h.id && tab.watch !== true)) ?? [];
	const unreachable = data?.unreachable ?? [];
	if (rows.length + unreachable.length === 0 && error === null) {
		return null;
	}
	const lastUsed = (h: HeldTerminal): ReactNode => (h.exited ? w.exited : h.detached === 0n ? w.elsewhere : <Time ms={Number(h.detached)} />);
	return (
		<Card title={w.title} flush>
			{rows.length > 0 && (
				<List
					rows={rows}
					id={(h) => `${h.device} ${h.id}`}
					cells={[
						{ header: t.sessions.device, cell: (h) => <Name>{h.device}</Name> },
						{ header: t.sessions.user, hide: "s", cell: (h) => <Name>{h.osUser}</Name> },
						{ header: t.inventory.program, hide: "s", cell: (h) => <Name>{h.program}</Name> },
						{ header: t.sessions.when, hide: "m", cell: (h) => <Time ms={Number(h.since)} /> },
						{ header: w.lastUsed, cell: (h) => (h.offered ? <Name>{w.offered(h.technician)}</Name> : lastUsed(h)) },
						{
							header: w.resume,
							acts: true,
							cell: (h) => (
								<div className="row-acts">
									<Button slim onClick={() => (resume(h), resumed?.())}>
										{h.offered ? t.terminal.takeOver : w.resume}
									</Button>
									{!h.offered && (
										<Button slim look="danger" onClick={() => setEnding(h)}>
											{t.sessions.end}
										</Button>
									)}
								</div>
							),
						},
					]}
				/>
			)}
			{(error !== null || unreachable.length > 0) && (
				<div className="pad">{error !== null ? <Fault error={error} /> : <Note tone="warn">{w.unreachable(unreachable.join(", "))}</Note>}</div>
			)}
			{ending && (
				<Confirm
					open
					close={() => setEnding(undefined)}
					title={w.endTitle(ending.device)}
					verb={t.sessions.end}
					danger
					act={() => endTerminal(ending.device, ending.id).then(() => say(w.ended))}
				>
					<p>{t.terminal.closeWhat}</p>
				</Confirm>
			)}
		</Card>
	);
}
