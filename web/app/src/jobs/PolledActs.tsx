import type { ReactElement } from "react";
import type { DeviceSetClass } from "../agentless/model";
import { type JobText, useJobText } from "../text/jobs";
import { Button } from "../ui/parts";
import { Menu, useTask } from "./Act";
import type { Form } from "./form";
import type { Task } from "./JobDialog";

/** The job for each action of a source's kind that switches power. */
export const powerForms = {
	on: { kind: "on" },
	shutdown: { kind: "shutdown" },
	off: { kind: "shutdown", force: true },
	reset: { kind: "reboot" },
} as const;
export type PowerAction = keyof typeof powerForms;
export const powerActions = Object.keys(powerForms) as PowerAction[];

/** Starts, stops or reboots virtual machines. */
export const powerTask = (action: PowerAction, selector: string[], w: JobText): Task => ({
	selector,
	form: powerForms[action],
	title: w.polled.power[action],
	note: w.polled.powerNotes[action],
	complete: true,
	agentless: true,
});

/** Firmware for more sensors than this begins with a canary and rings, which the dialog shows. */
const staged = { above: 10, form: { canary: "1", rings: "10%, 50%", stopAt: "5%" } };

interface Props {
	of: DeviceSetClass;
	selector: string[];
	/** How many it selects. */
	count: number;
	/** As in Task. */
	standing?: boolean;
	/** What their source can do; without it everything is offered, and the preview tells. */
	actions?: string[] | undefined;
	/** What the forms begin with. */
	form?: Partial<Form>;
	slim?: boolean;
}

/** What can be done with sensors, or with virtual machines. */
export function PolledActs({ of, selector, count, standing, actions, form, slim }: Props): ReactElement {
	const w = useJobText();
	const [dialog, open] = useTask();
	const can = (action: string): boolean => actions?.includes(action) ?? true;
	const power = of === "vm" ? powerActions.filter(can) : [];
	const kinds = of === "vm" ? (["resize", "tag"] as const) : (["set", "area", "update", "forget"] as const);
	const task = (kind: (typeof kinds)[number]): Task => ({
		selector,
		standing,
		agentless: true,
		form: { ...form, ...(kind === "update" && count > staged.above && staged.form), kind },
		...(kind === "forget" && { complete: true, note: w.polled.forgetNote }),
	});
	return (
		<>
			{power.length > 0 && (
				<Menu items={power.map((action) => ({ label: w.polled.power[action], act: () => open(powerTask(action, selector, w)) }))}>
					<Button slim={slim} icon="power">
						{w.polled.powerTitle}
					</Button>
				</Menu>
			)}
			{kinds
				.filter((kind) => can(kind === "area" ? "set" : kind))
				.map((kind) => (
					<Button key={kind} slim={slim} onClick={() => open(task(kind))}>
						{w.titles[kind]}
					</Button>
				))}
			{dialog}
		</>
	);
}
