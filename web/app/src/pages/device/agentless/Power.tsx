import type { ReactElement } from "react";
import type { Listed } from "../../../agentless/model";
import { Menu, useTask } from "../../../jobs/Act";
import { Button } from "../../../ui/parts";
import { useText } from "../text";

/** The job for each action of a source's kind. */
const jobs = {
	on: { kind: "on" },
	shutdown: { kind: "shutdown" },
	off: { kind: "shutdown", force: true },
	reset: { kind: "reboot" },
} as const;

/** Switches a server on or off through its management controller, as a job. */
export function Power({ device }: { device: Listed }): ReactElement | null {
	const w = useText().power;
	const [dialog, open] = useTask();
	const items = (Object.keys(jobs) as (keyof typeof jobs)[])
		.filter((action) => device.agentless?.actions.includes(action))
		.map((action) => ({
			label: w.actions[action],
			act: () => open({ selector: [device.id], form: { ...jobs[action], name: `${w.actions[action]}: ${device.name}` }, note: w.notes[action], complete: true, agentless: true }),
		}));
	return items.length === 0 ? null : (
		<>
			<Menu items={items}>
				<Button icon="power">{w.title}</Button>
			</Menu>
			{dialog}
		</>
	);
}
