import { type ReactElement, type ReactNode, useState } from "react";
import { refresh, usePolled } from "../../api/polled";
import { useDevices } from "../../api/queries";
import { snapshots } from "../../api/snapshots";
import type { ListResponse, Plan, Row, Store } from "../../gen/snapshots_pb";
import { belongsTo, useCustomer } from "../../lib/customer";
import { useLanguage } from "../../lib/settings";
import { scheduleWords } from "../../text/schedule";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Confirm } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { Badge, Button, Card, Name, Note, TextField, type Tone } from "../../ui/parts";
import { MachineField } from "./MachineField";
import { PlanDialog } from "./PlanDialog";
import { useText } from "./text";

type Kind = "store" | "plan";

/** A store or a plan, as its card lists it. */
interface Item {
	name: string;
	about: string;
	badge?: ReactNode;
	/** What is wrong with it. */
	reason?: string;
	edit?: () => void;
}

const storeTones: Record<string, Tone> = { ok: "ok", failed: "bad", offline: "bad" };

/** The stores and plans, for admins. Of a chosen customer, these are the plans of their rows and the stores that they can use. */
export function Settings({ list, rows }: { list: ListResponse; rows: Row[] }): ReactElement {
	const t = useText();
	const w = t.backups;
	const language = useLanguage();
	const customer = useCustomer();
	const members = useDevices().data;
	const answer = usePolled(["backups", "settings"], (call) => snapshots.settings({}, call), { every: 30_000 });
	const [warning, setWarning] = useState("");
	const [adding, setAdding] = useState<Kind>();
	const [editing, setEditing] = useState<Plan>();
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
		const coversAny = list.rows.some((r) => r.plan === p.name && !r.retired);
		return { name: p.name, about, badge: !coversAny && <Badge tone="warn">{w.plan.coversNothing}</Badge>, edit: () => setEditing(p) };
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
				{items.map(({ name, about, badge, reason, edit }) => (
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
						{edit && (
							<Button slim aria-label={t.edit.title(name)} onClick={edit}>
								{t.edit.open}
							</Button>
						)}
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
			{adding === "plan" && <PlanDialog stores={stores} warn={setWarning} close={() => setAdding(undefined)} />}
			{editing && <PlanDialog saved={editing} stores={stores} warn={setWarning} close={() => setEditing(undefined)} />}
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
