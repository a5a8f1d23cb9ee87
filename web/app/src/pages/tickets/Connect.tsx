import type { ReactElement } from "react";
import { useDevices, useMine, useWhoami } from "../../api/queries";
import type { Ticket } from "../../gen/tickets_pb";
import { later } from "../../lib/later";
import { outside } from "../../lib/outside";
import { go, href } from "../../lib/router";
import { stateWord } from "../../lib/state";
import { allows } from "../../site/model";
import { openTerminal } from "../../term/tabs";
import { Button } from "../../ui/parts";
import { useText } from "./text";

const Act = later(() => import("../../jobs/Act"), () => null);

/** The ways to a ticket's machine. Each gives the ticket's id as its reason, which puts it into the timeline. */
export function Connect({ ticket }: { ticket: Ticket }): ReactElement | null {
	const t = useText();
	const self = useWhoami().data?.node;
	const device = useDevices().data?.find((d) => d.id === ticket.opening?.machine);
	const verbs = useMine().data?.places.find((p) => p.device === device?.id)?.verbs;
	if (device === undefined || device.revoked || device.role === "client") {
		return null;
	}

	const reason = ticket.id;
	const isManaged = device.ownership !== "byod";
	const isRemote = device.id !== self;
	return (
		<>
			{isRemote && !device.online && <span className="dim">{t.tickets.deviceIs(device.name, stateWord(device, t))}</span>}
			{isRemote && isManaged && allows(verbs, "shell") && (
				<Button icon="terminal" disabled={!device.online} onClick={() => openTerminal(device.id, device.name, { reason })}>
					{t.device.terminal}
				</Button>
			)}
			{isRemote && !outside && allows(verbs, "view", "control") && (
				<Button icon="devices" disabled={!device.online} onClick={() => go(`${href("devices", device.id, "desktop")}?reason=${reason}`)}>
					{t.desk.title}
				</Button>
			)}
			{isManaged && !outside && <Act devices={[device.id]} reason={reason} />}
		</>
	);
}
