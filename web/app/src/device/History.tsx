import { lazy, type ReactElement, Suspense } from "react";
import type { DeviceSummary } from "../gen/catalog_pb";
import type { Device } from "../gen/local_pb";
import { Loading } from "../ui/parts";

const Charts = lazy(() => import("../chart/Charts"));

/** A machine's charts. For one that is off they reach back to its last readings. */
export function History({ device, summary, brief }: { device: Device; summary: DeviceSummary; brief?: boolean }): ReactElement {
	return (
		<Suspense fallback={<Loading />}>
			<Charts machines={[device]} lastSeen={device.online ? undefined : Number(summary.lastSeen)} brief={brief} />
		</Suspense>
	);
}
