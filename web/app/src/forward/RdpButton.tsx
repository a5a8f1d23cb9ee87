import { type ReactElement, useState } from "react";
import { api } from "../api/clients";
import { problemOf, refusal } from "../api/fault";
import type { Device } from "../gen/local_pb";
import { download } from "../lib/download";
import { useText } from "../text";
import { Button } from "../ui/parts";
import { complain, say } from "../ui/toast";
import { hostPort } from "./address";

const rdpPort = 3389;

/** Forwards the Remote Desktop port of a device or a LAN host, and hands out a file for the technician's own client. */
export function RdpButton({ device, slim, disabled }: { device: Pick<Device, "id" | "name">; slim?: boolean; disabled: boolean }): ReactElement {
	const t = useText();
	const [busy, setBusy] = useState(false);
	const open = async (): Promise<void> => {
		setBusy(true);
		try {
			const forward = await api.forwards.openPage({ device: device.id, port: rdpPort, bind: "127.0.0.1" });
			const settings = `full address:s:${hostPort(forward.bind, forward.port)}\r\nprompt for credentials:i:1\r\n`;
			download(`${device.name}.rdp`, new TextEncoder().encode(settings));
			say(t.webPage.rdpReady);
		} catch (error) {
			const problem = problemOf(error);
			const isOff = problem.said?.code === "port-closed";
			complain(isOff ? refusal(t.webPage.rdpOff(device.name)) : error);
		} finally {
			setBusy(false);
		}
	};
	return (
		<Button slim={slim} disabled={disabled || busy} onClick={() => void open()}>
			RDP
		</Button>
	);
}
