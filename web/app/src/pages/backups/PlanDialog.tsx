import { create } from "@bufbuild/protobuf";
import { type ReactElement, useState } from "react";
import { useDevices } from "../../api/queries";
import { snapshots } from "../../api/snapshots";
import { type Plan, PlanSchema, type Progress, type Store } from "../../gen/snapshots_pb";
import { Lines } from "../../jobs/fields";
import { customerCode, customerSelector, useCustomer } from "../../lib/customer";
import { selectorOf } from "../../search/query";
import { SelectorField } from "../../search/SelectorField";
import { FormDialog } from "../../ui/FormDialog";
import { TextField } from "../../ui/parts";
import { SchedulePicker } from "../../ui/SchedulePicker";
import { Select } from "../../ui/Select";
import { follow } from "./service";
import { useText } from "./text";
import { Advance } from "./Work";

const inUnits = (seconds: bigint, unit: number): string => (seconds > 0n ? String(Number(seconds) / unit) : "");
const inSeconds = (text: string, unit: number): bigint => BigInt(Math.round(Number(text) * unit));

/** Adds a plan, or changes the saved one. What the form does not show, such as dumps, stays as it is. */
export function PlanDialog({ saved, stores, warn, close }: { saved?: Plan; stores: Store[]; warn: (warning: string) => void; close: () => void }): ReactElement {
	const t = useText();
	const w = t.backups;
	const customer = useCustomer();
	const selector = customerSelector(customer);
	const devices = useDevices().data ?? [];
	const storesOf = (code: string): Store[] => stores.filter((s) => devices.some((d) => d.id === s.node && customerCode(d.customer) === code));
	// A store on another customer's machine is never preselected.
	const nearest = storesOf(customer)[0] ?? storesOf("")[0];
	const first = saved ?? create(PlanSchema, { selector, every: "0 2 * * *" });
	const [name, setName] = useState(first.name);
	const [machines, setMachines] = useState(first.selector.join(", "));
	const [paths, setPaths] = useState(first.paths.join("\n"));
	const [store = saved?.store ?? nearest?.name, setStore] = useState<string>();
	const [every, setEvery] = useState(first.every);
	const [hours, setHours] = useState(inUnits(first.maxAgeSeconds, 3600));
	const [minutes, setMinutes] = useState(inUnits(first.maxRestoreSeconds, 60));
	const [progress, setProgress] = useState<Progress>();

	// The saved time at which a backup is overdue may have followed from the old schedule.
	const reschedule = (next: string): void => {
		setEvery(next);
		if (hours === inUnits(first.maxAgeSeconds, 3600)) {
			setHours("");
		}
	};
	const submit = async (): Promise<void> => {
		const keepsMachines = saved !== undefined && machines === saved.selector.join(", ");
		const plan: Plan = {
			...first,
			...(!keepsMachines && { selector: selectorOf(machines), scope: undefined }),
			name,
			store: store ?? "",
			every,
			paths: paths.split("\n").map((p) => p.trim()).filter(Boolean),
			maxAgeSeconds: inSeconds(hours, 3600),
			maxRestoreSeconds: inSeconds(minutes, 60),
		};
		const heard = (p: Progress): void => {
			setProgress(p);
			warn(p.reason);
		};
		await follow(() => snapshots.savePlan({ plan, replace: saved !== undefined }), heard).finally(() => setProgress(undefined));
	};

	const storeNames = [...new Set([first.store, ...stores.map((s) => s.name)])].filter(Boolean);
	return (
		<FormDialog title={saved ? t.edit.title(saved.name) : w.plan.add} verb={t.edit.sign} close={close} submit={submit}>
			{!saved && <TextField label={t.common.name} note={w.nameNote} value={name} set={setName} required autoFocus />}
			<SelectorField value={machines} set={setMachines} required />
			<Lines label={w.plan.paths} note={w.plan.pathsNote} value={paths} set={setPaths} required={first.dumps.length === 0} />
			<Select label={w.plan.store} value={store} set={setStore} options={storeNames.map((one) => [one, one])} />
			<SchedulePicker value={every} onChange={reschedule} />
			<div className="field-row">
				<TextField label={w.plan.maxAge} note={w.plan.maxAgeNote} type="number" min={0} max={40_000} step="any" value={hours} set={setHours} />
				<TextField label={w.plan.maxRestore} note={w.plan.maxRestoreNote} type="number" min={0} max={40_000} step="any" value={minutes} set={setMinutes} />
			</div>
			<p className="dim small">{saved ? w.plan.restStays : w.plan.rest}</p>
			{progress && (
				<div>
					{w.plan.uploading}
					<Advance progress={progress} label={w.plan.uploading} />
				</div>
			)}
		</FormDialog>
	);
}
