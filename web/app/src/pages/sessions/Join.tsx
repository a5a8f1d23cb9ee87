import { type ReactElement, useState } from "react";
import { oversight } from "../../api/oversight";
import { useDevices, useMine, useWhoami } from "../../api/queries";
import type { Session } from "../../gen/local_pb";
import { deviceOf } from "../../lib/named";
import { go, href } from "../../lib/router";
import { allows, isHost } from "../../site/model";
import { resumeTerminal } from "../../term/tabs";
import { Confirm } from "../../ui/Dialog";
import { Button } from "../../ui/parts";
import { useText } from "./text";

/** The buttons that join a colleague's desktop, and watch or take over a terminal, as far as the policy allows. */
export function Join({ session }: { session: Session }): ReactElement | null {
	const t = useText();
	const me = useWhoami().data;
	const devices = useDevices().data ?? [];
	const places = useMine().data?.places ?? [];
	const [taking, setTaking] = useState(false);
	const host = isHost(session.device);
	const device = deviceOf(devices, session.device)?.id ?? session.device;
	const may = (verb: string): boolean => host || allows(places.find((p) => p.device === device)?.verbs, verb);
	if (session.technician === me?.technician) {
		return null;
	}
	if (session.verb === "view" || session.verb === "control") {
		// Joining must not take the pointer from the colleague. The desktop's own bar switches to control.
		const verb = may("view") ? "view" : "control";
		const query = new URLSearchParams({ [verb]: "", display: host ? "" : session.detail });
		return may(verb) ? (
			<Button slim onClick={() => go(`${href("devices", device, "desktop")}?${query}`)}>
				{t.sessions.join}
			</Button>
		) : null;
	}
	if (session.terminal === "" || !may("shell")) {
		return null;
	}
	const held = { device, name: session.device, osUser: session.osUser, terminal: session.terminal };
	const offered = session.offeredTo === me?.technician;
	const take = async (): Promise<void> => {
		await oversight.handOver({ device, terminal: session.terminal, to: me?.technician ?? "" });
		resumeTerminal(held);
	};
	return (
		<>
			<Button slim onClick={() => resumeTerminal({ ...held, watch: true })}>
				{t.terminal.watch}
			</Button>
			{(offered || me?.admin === true) && (
				<Button slim onClick={() => (offered ? resumeTerminal(held) : setTaking(true))}>
					{t.terminal.takeOver}
				</Button>
			)}
			<Confirm open={taking} close={() => setTaking(false)} title={t.sessions.takeTitle(session.technician)} verb={t.terminal.takeOver} danger act={take}>
				<p>
					<bdi>{t.sessions.takeWhat(session.technician, session.device)}</bdi>
				</p>
			</Confirm>
		</>
	);
}
