import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../api/customers";
import { useWhoami } from "../api/queries";
import { Answer } from "../ui/Answer";
import { Dialog } from "../ui/Dialog";
import { Button, Name } from "../ui/parts";
import { itemsOf, reaches, valuesOf } from "./file";
import { ReceiverDialog, useRouteWords } from "./forms";
import { OwnReceivers, useOwners } from "./OwnReceivers";
import { useReceiversFile } from "./ReceiversForm";
import { useText } from "./text";

/** The receivers that a customer's alerts reach, and a button that adds one. A manager sees only the customer's own. */
export function WhoIsTold({ customer }: { customer: string }): ReactElement | null {
	const w = useText().told;
	const words = useRouteWords();
	const answer = useReceiversFile();
	const [adding, setAdding] = useState(false);
	const own = useOwners().includes(customer) ? <OwnReceivers customer={customer} /> : null;
	if (!useWhoami().data?.admin) {
		return own;
	}
	return (
		<Answer of={answer} rows={1}>
			{(file) => {
				const routes = itemsOf(file, "routes").filter((r) => reaches(r, customer));
				return (
					<div className="stack">
						{routes.length === 0 && !own && <p className="dim">{w.nobody}</p>}
						{routes.map((r) => (
							<p key={r.id}>
								<strong>
									<Name>{valuesOf(r.fields.to).join(", ")}</Name>
								</strong>{" "}
								<Name className="dim whole">{r.fields.customer || r.fields.site ? words(r, file) : `${w.everyCustomer} · ${words(r, file)}`}</Name>
							</p>
						))}
						<div>
							<Button onClick={() => setAdding(true)}>{w.add}</Button>
						</div>
						{own}
						{adding && <ReceiverDialog file={file} customer={customer} close={() => setAdding(false)} />}
					</div>
				);
			}}
		</Answer>
	);
}

export function WhoIsToldDialog({ customer, close }: { customer: string; close: () => void }): ReactElement {
	const title = useText().told.about(useCustomerNames()(customer));
	return (
		<Dialog open close={close} title={<bdi>{title}</bdi>}>
			<WhoIsTold customer={customer} />
		</Dialog>
	);
}
