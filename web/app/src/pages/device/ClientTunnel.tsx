import type { ReactElement } from "react";
import { useClients } from "../../api/sites";
import { href } from "../../lib/router";
import { bytes } from "../../lib/time";
import { StateBadge } from "../../site/parts";
import { Facts } from "../../ui/Facts";
import { Card, Fault, Loading, Time } from "../../ui/parts";
import { useText } from "./text";

/** A client's tunnel, as its gateway sees it. */
export function ClientTunnel({ id }: { id: string }): ReactElement | null {
	const t = useText();
	const { data, error } = useClients("");
	if (error !== undefined) {
		return <Fault error={error} />;
	}
	const c = data?.find((client) => client.id === id);
	if (c === undefined) {
		return data === undefined ? <Loading /> : null;
	}
	return (
		<Card>
			<Facts
				list={[
					[t.common.state, <StateBadge state={c.state} />],
					[t.clients.gateway, <a href={href("devices", c.gateway)}>{c.gateway}</a>],
					[t.clients.handshake, <Time ms={Number(c.lastHandshake) * 1000} />],
					[t.device.traffic, c.lastHandshake > 0n && bytes(Number(c.rxBytes + c.txBytes), t.common.decimal)],
				]}
			/>
		</Card>
	);
}
