import { type ReactElement, useState } from "react";
import { ownerWord } from "../../api/register";
import type { Room } from "../../gen/assist_pb";
import { useCustomer } from "../../lib/customer";
import { CustomerField } from "../../ui/CustomerField";
import { FormDialog } from "../../ui/FormDialog";
import { TextField } from "../../ui/parts";
import { type Picked, RowPicker } from "../../ui/RowPicker";
import { assistService, refreshRooms } from "./queries";
import { useText } from "./text";

interface Props {
	room: Room;
	close: () => void;
}

export function InviteGuest({ room, close }: Props): ReactElement {
	const w = useText().assist;
	const [customer, setCustomer] = useState(useCustomer());
	return (
		<FormDialog title={w.invite} verb={w.inviteVerb} close={close} submit={() => assistService.invite({ id: room.id, customer }).then(refreshRooms)}>
			<p>{w.inviteWhat}</p>
			<CustomerField value={customer} set={setCustomer} />
		</FormDialog>
	);
}

export function SaveDevice({ room, close }: Props): ReactElement {
	const w = useText().assist;
	const [customer, setCustomer] = useState(useCustomer());
	const [holder, setHolder] = useState<Picked[]>([]);
	const [same, setSame] = useState<Picked[]>([]);
	const [name, setName] = useState("");
	const submit = async (): Promise<void> => {
		await assistService.saveDevice({ id: room.id, customer: ownerWord(customer), holder: holder[0]?.id, row: same[0]?.id, name: name.trim() });
		await refreshRooms();
	};
	return (
		<FormDialog title={w.save} verb={w.saveVerb} close={close} submit={submit}>
			<p>{w.saveWhat}</p>
			<TextField label={w.name} value={name} set={setName} />
			<CustomerField value={customer} set={setCustomer} />
			<RowPicker label={w.holder} table="people" customer={customer} value={holder} set={setHolder} />
			<RowPicker label={w.same} note={w.sameNote} table="components" customer={customer} value={same} set={setSame} />
		</FormDialog>
	);
}
