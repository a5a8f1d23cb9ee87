import type { ReactElement } from "react";
import { isWindows } from "../../device/sections";
import type { DeviceSummary } from "../../gen/catalog_pb";
import type { Device } from "../../gen/local_pb";
import { later } from "../../lib/later";
import { Waiting } from "../../ui/Waiting";
import { useText } from "./text";

const Charts = later(() => import("../../chart/Charts"), Waiting);

/** A machine's charts. For one that is off they reach back to its last readings. */
export function History({ device, summary, brief }: { device: Device; summary: DeviceSummary; brief?: boolean }): ReactElement {
	const t = useText();
	const windows = isWindows(summary.inventory);
	return (
		<Charts
			machines={[device]}
			lastSeen={device.online ? undefined : Number(summary.lastSeen)}
			brief={brief}
			lacking={windows && !brief ? { panels: ["load", "temperature"], why: t.inventory.notOnWindows } : undefined}
		/>
	);
}
