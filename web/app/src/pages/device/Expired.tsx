import type { ReactElement } from "react";
import type { Device } from "../../gen/local_pb";
import { Command, Note } from "../../ui/parts";
import { useText } from "./text";

/** Says that a membership has expired, and gives the command that renews it. */
export function Expired({ device }: { device: Device }): ReactElement {
	const t = useText();
	return (
		<Note tone="warn">
			<strong>{t.device.expired}</strong>
			<div>{t.device.expiredHint}</div>
			<div className="gap-top">
				<Command text={`warren approve ${device.name}`} />
			</div>
		</Note>
	);
}
