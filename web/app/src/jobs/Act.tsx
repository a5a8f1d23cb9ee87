import { DropdownMenu } from "radix-ui";
import { type ReactElement, type ReactNode, useRef, useState } from "react";
import { useRunnable } from "../api/jobs";
import { useWhoami } from "../api/queries";
import { useJobText } from "../text/jobs";
import { Button } from "../ui/parts";
import type { Kind } from "./form";
import { JobDialog, type Task } from "./JobDialog";
import { WakeDialog } from "./WakeDialog";

const kinds: Kind[] = ["command", "script", "service", "patch", "install", "uninstall", "reboot", "shutdown"];

/** What can be done on machines, which are given by their ids. Without any, the dialogs ask for them. A reason is filled in. */
export default function Act({ devices, reason, slim, main }: { devices?: string[]; reason?: string; slim?: boolean; main?: boolean }): ReactElement | null {
	const w = useJobText();
	const runnable = useRunnable();
	const admin = useWhoami().data?.admin;
	const denied = runnable !== undefined && (devices === undefined ? runnable.size === 0 : !devices.some((id) => runnable.has(id)));
	const [dialog, open] = useTask();
	const [waking, setWaking] = useState(false);
	const items = useOffers(devices).map(({ label, task }) => ({ label, act: () => open({ ...task, form: { ...task.form, reason: reason ?? "" } }) }));
	// An admin is told what is missing, and can change it.
	if (!admin && (denied || runnable === undefined)) {
		return null;
	}
	return (
		<>
			<Menu items={devices ? [...items, { label: w.wake.title, act: () => setWaking(true) }] : items} denied={denied ? (devices ? w.noGrantHere : w.noGrant) : undefined}>
				<Button slim={slim} look={main ? "main" : undefined} icon={devices ? "jobs" : "plus"}>
					{devices ? w.actions : w.newJob}
				</Button>
			</Menu>
			{dialog}
			{waking && devices && <WakeDialog selector={devices} close={() => setWaking(false)} />}
		</>
	);
}

/** The kinds of job that the technician can begin on these machines. */
export function useOffers(selector: string[] | undefined): { label: string; task: Task }[] {
	const w = useJobText();
	const offers: { label: string; task: Task }[] = kinds.map((kind) => ({ label: w.titles[kind], task: { selector, form: { kind } } }));
	const offer = (title: string, form: Task["form"]): number => offers.push({ label: title, task: { selector, title, form } });
	offer(w.watch.addCheck, { kind: "command", when: "check", continuous: !selector });
	offer(w.watch.addRemediation, { kind: "service", when: "alert", alert: "ServiceFailed", continuous: !selector });
	if (useWhoami().data?.admin) {
		offer(w.titles.warren, { kind: "warren", whenOnline: true, canary: "1", rings: "10%", pauseMinutes: "60", stopAt: "1", infrastructureLast: true });
	}
	return offers;
}

/** A button's menu of items that open dialogs. denied says why none can be chosen. */
export function Menu(props: { items: { label: string; act: () => void }[]; denied?: string; children: ReactElement }): ReactElement {
	// A dialog gives the focus back to what had it, so it opens once the button has it again.
	const chosen = useRef<() => void>(undefined);
	const closed = (): void => {
		if (chosen.current) {
			setTimeout(chosen.current);
			chosen.current = undefined;
		}
	};
	return (
		<DropdownMenu.Root modal={false}>
			<DropdownMenu.Trigger asChild>{props.children}</DropdownMenu.Trigger>
			<DropdownMenu.Portal>
				<DropdownMenu.Content className="menu" align="start" sideOffset={6} collisionPadding={12} onCloseAutoFocus={closed}>
					{props.denied && <DropdownMenu.Label className="said">{props.denied}</DropdownMenu.Label>}
					{props.items.map(({ label, act }) => (
						<DropdownMenu.Item key={label} disabled={props.denied !== undefined} onSelect={() => (chosen.current = act)}>
							{label}
						</DropdownMenu.Item>
					))}
				</DropdownMenu.Content>
			</DropdownMenu.Portal>
		</DropdownMenu.Root>
	);
}

/** A job's dialog, and what opens it. */
export function useTask(): [ReactNode, (task: Task) => void] {
	const [task, setTask] = useState<Task>();
	return [task && <JobDialog task={task} close={() => setTask(undefined)} />, setTask];
}
