import type { ReactElement, ReactNode } from "react";
import { useIsTechnician } from "../api/fleet";
import { useForwards, useSessions, useShells } from "../api/queries";
import { Forwards } from "../forward/Forwards";
import type { Device } from "../gen/local_pb";
import { Resumable } from "../term/Resumable";
import { Await, Card, Fault } from "./parts";
import { SessionTable } from "./SessionTable";

/** Sessions, port forwards and terminals that can be resumed: all of them, or those of one device. */
export function ActiveSessions({ device, empty }: { device?: Device; empty: ReactNode }): ReactElement {
	const technician = useIsTechnician();
	const shells = useShells();
	const listed = useForwards(technician);
	const wanted = (x: { device: string }): boolean => device === undefined || x.device === device.name || x.device === device.id;
	const forwards = listed.data?.filter(wanted) ?? [];
	const shown = new Set(forwards.flatMap((f) => [f.id, f.session]));
	return (
		<div className="stack">
			<Await query={useSessions()}>
				{(all) => {
					const sessions = all.filter((s) => wanted(s) && !shown.has(s.id));
					return sessions.length > 0 ? (
						<Card flush>
							<SessionTable sessions={sessions} />
						</Card>
					) : (
						forwards.length === 0 && <Card flush>{empty}</Card>
					);
				}}
			</Await>
			{listed.error !== null && <Fault error={listed.error} />}
			{forwards.length > 0 && <Forwards forwards={forwards} />}
			{(device === undefined ? technician : shells.has(device.id)) && <Resumable device={device?.id} />}
		</div>
	);
}
