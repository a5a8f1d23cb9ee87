import { type ReactElement, useState } from "react";
import { refresh, usePolled } from "../../api/polled";
import { ownerWord, useReadsRegister } from "../../api/register";
import { secretService } from "../../api/secrets";
import type { Secret } from "../../gen/secrets_pb";
import { useCustomer } from "../../lib/customer";
import { useFirstAudience } from "../../ui/Audience";
import { CustomerField } from "../../ui/CustomerField";
import { FormDialog } from "../../ui/FormDialog";
import { Fault, Name, TextField } from "../../ui/parts";
import { type Picked, RowPicker } from "../../ui/RowPicker";
import { SecretText } from "../../ui/SecretText";
import { say } from "../../ui/toast";
import { useText } from "./text";

/** Adds a secret, or changes the old one. */
export function SecretForm({ me, old, close }: { me: string; old?: Secret; close: () => void }): ReactElement {
	const w = useText().secrets;
	const audience = useFirstAudience();
	const chosen = useCustomer() || audience;
	const readsRegister = useReadsRegister();
	const [name, setName] = useState(old?.name ?? "");
	const [customer, setCustomer] = useState(old?.customer ?? chosen);
	const people = usePolled(["secrets", "readers", customer], (call) => secretService.list({ customer: ownerWord(customer) }, call), { every: 30_000 });
	const [component, setComponent] = useState<Picked[]>(old?.component ? [{ id: old.component, name: old.componentName }] : []);
	const [note, setNote] = useState(old?.note ?? "");
	const [password, setPassword] = useState("");
	const [readers, setReaders] = useState(old?.readers ?? [me]);
	const [needs, setNeeds] = useState(String(old?.needs || 1));
	// Without a choice the node applies its default, which the box shows.
	const [recovery, setRecovery] = useState<boolean>();
	const recoveryByDefault = Number(needs) > 1 ? old !== undefined && old.needs > 1 && ["sealed", "replaced"].includes(old.recovery) : old?.recovery !== "";
	const names = people.data?.possibleReaders ?? [];
	const save = async (): Promise<void> => {
		const id = component[0]?.id ?? "";
		const saved = await secretService.save({
			name,
			create: old === undefined,
			ifRevision: old?.revision,
			customer: ownerWord(customer),
			component: id === (old?.component ?? "") ? undefined : id,
			note,
			password,
			readers,
			needs: Number(needs),
			recovery: recovery ?? (Number(needs) > 1 && recoveryByDefault && old?.recovery === "sealed" ? true : undefined),
		});
		await refresh("secrets");
		say(saved.unsealedBecause ? w.unsealed(saved.name) : w.saved(saved.name));
	};
	return (
		<FormDialog title={old ? w.editTitle(name) : w.add} verb={w.save} close={close} submit={save} waiting={readers.length === 0}>
			{!old && <TextField label={w.name} note={w.nameNote} value={name} set={setName} required autoFocus />}
			{!old && <CustomerField value={customer} set={(code) => (setCustomer(code), setComponent([]))} />}
			<SecretText label={w.password} note={old && w.keepPassword} value={password} set={setPassword} required={!old} />
			<TextField label={w.note} note={w.noteNote} value={note} set={setNote} />
			{readsRegister && <RowPicker label={w.component} table="components" customer={customer} value={component} set={setComponent} />}
			<fieldset className="secret-readers">
				<legend>{w.readers}</legend>
				{[...new Set([...names, ...readers])].map((reader) => (
					<label key={reader} className="check">
						<input type="checkbox" checked={readers.includes(reader)} onChange={(e) => setReaders(e.target.checked ? [...readers, reader] : readers.filter((r) => r !== reader))} />
						<Name>{reader}</Name>
					</label>
				))}
				<p className="dim small">{w.readersNote}</p>
				{people.error !== undefined && <Fault error={people.error} />}
			</fieldset>
			<TextField label={w.needs} note={w.needsNote} type="number" min={1} max={Math.max(1, readers.length)} value={needs} set={setNeeds} required />
			<div>
				<label className="check">
					<input type="checkbox" checked={recovery ?? recoveryByDefault} onChange={(e) => setRecovery(e.target.checked)} />
					{w.recovery}
				</label>
				<p className="dim small">{w.recoveryNote}</p>
			</div>
		</FormDialog>
	);
}
