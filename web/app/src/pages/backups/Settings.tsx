import { type ReactElement, type ReactNode, useState } from "react";
import { refresh, usePolled } from "../../api/polled";
import { useDevices } from "../../api/queries";
import type { ListResponse, Plan, Progress, Row, Store } from "../../gen/snapshots_pb";
import { Lines } from "../../jobs/fields";
import { belongsTo, customerSelector, useCustomer } from "../../lib/customer";
import { useLanguage } from "../../lib/settings";
import { selectorOf } from "../../search/query";
import { SelectorField } from "../../search/SelectorField";
import { scheduleWords } from "../../text/schedule";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Confirm } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { Badge, Button, Card, Name, Note, TextField, type Tone } from "../../ui/parts";
import { SchedulePicker } from "../../ui/SchedulePicker";
import { Select } from "../../ui/Select";
import { MachineField } from "./MachineField";
import { follow, snapshots } from "./service";
import { useText } from "./text";
import { Advance } from "./Work";

type Kind = "store" | "plan";

/** A store or a plan, as its card lists it. */
interface Item {
	name: string;
	about: string;
	badge?: ReactNode;
	/** What is wrong with it. */
	reason?: string;
}

const storeTones: Record<string, Tone> = { ok: "ok", failed: "bad", offline: "bad" };

/** The stores and plans, for admins. Of a chosen customer, these are the plans of their rows and the stores that they can use. */
export function Settings({ list, rows }: { list: ListResponse; rows: Row[] }): ReactElement {
	const w = useText().backups;
	const language = useLanguage();
	const customer = useCustomer();
	const members = useDevices().data;
	const answer = usePolled(["backups", "settings"], (call) => snapshots.settings({}, call), { every: 30_000 });
	const [warning, setWarning] = useState("");
	const [adding, setAdding] = useState<Kind>();
	const [removing, setRemoving] = useState<{ kind: Kind; name: string }>();
	const stores = answer.data?.stores.filter((s) => belongsTo(customer, members?.find((d) => d.id === s.node)?.customer || customer)) ?? [];
	const plans = answer.data?.plans.filter((p) => customer === "" || p.scope?.customers.some((c) => belongsTo(customer, c)) || rows.some((r) => r.plan === p.name && !r.retired)) ?? [];
	const storeItem = (s: Store): Item => {
		const health = list.stores[s.name];
		const state = health?.state ?? "unknown";
		return {
			name: s.name,
			about: `${answer.data?.devices[s.node]}: ${s.dir || s.bucket}`,
			badge: <Badge tone={storeTones[state] ?? "warn"}>{word(w.store.states, state)}</Badge>,
			reason: health?.reason,
		};
	};
	const planItem = (p: Plan): Item => {
		const contents = [...p.paths, ...p.dumps.map((d) => d.name)].join(", ");
		const about = `${p.selector.join(", ")} → ${p.store} · ${scheduleWords(p.every, language)}\n${contents}`;
		if (list.rows.some((r) => r.plan === p.name && !r.retired)) {
			return { name: p.name, about };
		}
		return { name: p.name, about, badge: <Badge tone="warn">{w.plan.coversNothing}</Badge> };
	};
	const card = (kind: Kind, items: Item[]): ReactElement => (
		<Card
			title={w[kind].title}
			actions={
				<Button slim icon="plus" look={items.length === 0 && (kind === "store" || stores.length > 0) ? "main" : undefined} disabled={kind === "plan" && stores.length === 0} onClick={() => setAdding(kind)}>
					{w[kind].add}
				</Button>
			}
		>
			<div className="stack">
				{items.length === 0 && <p className="dim">{w[kind].what}</p>}
				{items.map(({ name, about, badge, reason }) => (
					<div key={name} className="backup-entry">
						<div className="grow">
							<div className="bar">
								<Name className="whole">{name}</Name>
								{badge}
							</div>
							<div className="dim small">
								<Name className="whole">{about}</Name>
							</div>
							{reason && (
								<div className="small">
									<Name className="whole">{reason}</Name>
								</div>
							)}
						</div>
						<Button slim look="plain" icon="trash" aria-label={w[kind].remove(name)} onClick={() => setRemoving({ kind, name })} />
					</div>
				))}
			</div>
		</Card>
	);
	return (
		<>
			{warning !== "" && <Note tone="warn">{warning}</Note>}
			<Answer of={answer} rows={2}>
				{() => (
					<div className="cards top-aligned">
						{card("store", stores.map(storeItem))}
						{card("plan", plans.map(planItem))}
					</div>
				)}
			</Answer>
			{adding === "store" && <AddStore close={() => setAdding(undefined)} />}
			{adding === "plan" && <AddPlan stores={stores} warn={setWarning} close={() => setAdding(undefined)} />}
			{removing && (
				<Confirm open danger close={() => setRemoving(undefined)} title={w[removing.kind].remove(removing.name)} verb={w.remove} act={() => snapshots.remove({ [removing.kind]: removing.name }).then(() => refresh("backups"))}>
					<p>{w[removing.kind].removeWhat}</p>
				</Confirm>
			)}
		</>
	);
}

function AddStore({ close }: { close: () => void }): ReactElement {
	const t = useText();
	const w = t.backups;
	const [name, setName] = useState("");
	const [node, setNode] = useState("");
	const [dir, setDir] = useState("");
	const submit = (): Promise<void> => snapshots.saveStore({ store: { name, node: node.trim(), dir: dir.trim() } }).then(() => refresh("backups"));
	return (
		<FormDialog title={w.store.add} verb={t.edit.sign} close={close} submit={submit}>
			<TextField label={t.common.name} note={w.nameNote} value={name} set={setName} required autoFocus />
			<MachineField label={w.machine} note={w.store.machineNote} customer={useCustomer()} value={node} set={setNode} />
			<TextField label={w.folder} className="mono" placeholder="/srv/backups" value={dir} set={setDir} required />
		</FormDialog>
	);
}

function AddPlan({ stores, warn, close }: { stores: Store[]; warn: (warning: string) => void; close: () => void }): ReactElement {
	const t = useText();
	const w = t.backups;
	const [name, setName] = useState("");
	const [machines, setMachines] = useState(customerSelector(useCustomer()).join());
	const [paths, setPaths] = useState("");
	const [store, setStore] = useState(stores[0]?.name ?? "");
	const [every, setEvery] = useState("0 2 * * *");
	const [hours, setHours] = useState("");
	const [minutes, setMinutes] = useState("");
	const [progress, setProgress] = useState<Progress>();
	const submit = async (): Promise<void> => {
		const targets = { maxAgeSeconds: BigInt(Number(hours) * 3600), maxRestoreSeconds: BigInt(Number(minutes) * 60) };
		const plan = { name, store, every, selector: selectorOf(machines), paths: paths.split("\n").map((p) => p.trim()).filter(Boolean), ...targets };
		const heard = (p: Progress): void => {
			setProgress(p);
			warn(p.reason);
		};
		await follow(() => snapshots.savePlan({ plan }), heard).finally(() => setProgress(undefined));
	};
	return (
		<FormDialog title={w.plan.add} verb={t.edit.sign} close={close} submit={submit}>
			<TextField label={t.common.name} note={w.nameNote} value={name} set={setName} required autoFocus />
			<SelectorField value={machines} set={setMachines} required />
			<Lines label={w.plan.paths} note={w.plan.pathsNote} value={paths} set={setPaths} required />
			<Select label={w.plan.store} value={store} set={setStore} options={stores.map((s) => [s.name, s.name])} />
			<SchedulePicker value={every} onChange={setEvery} />
			<div className="field-row">
				<TextField label={w.plan.maxAge} note={w.plan.maxAgeNote} type="number" min={1} max={40_000} value={hours} set={setHours} />
				<TextField label={w.plan.maxRestore} note={w.plan.maxRestoreNote} type="number" min={1} max={40_000} value={minutes} set={setMinutes} />
			</div>
			<p className="dim small">{w.plan.rest}</p>
			{progress && (
				<div>
					{w.plan.uploading}
					<Advance progress={progress} label={w.plan.uploading} />
				</div>
			)}
		</FormDialog>
	);
}
