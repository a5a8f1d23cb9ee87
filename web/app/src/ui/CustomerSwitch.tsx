import { type ReactElement, useState } from "react";
import { customerName, useCustomerNames, useCustomers } from "../api/customers";
import { setCustomer, useCustomer } from "../lib/customer";
import { finder } from "../lib/filter";
import { go, href, parseRoute } from "../lib/router";
import { useText } from "../text";
import { type Choice, ChoiceDialog, ChoiceList } from "./Choices";
import { Icon } from "./Icon";
import { Button, Name } from "./parts";

/** Turns the switch. A customer's own page gives way to that of the new one. */
function turn(code: string): void {
	setCustomer(code);
	const { page, args } = parseRoute(location.hash);
	if (page === "customers" && args.length > 0) {
		go(code === "" ? href(page) : href(page, code));
	}
}

/** Narrows every page of this tab to one customer. It is there as long as it is on, even if the customer is not. */
export function CustomerSwitch(): ReactElement | null {
	const t = useText();
	const code = useCustomer();
	const name = useCustomerNames()(code);
	const any = Boolean(useCustomers().data?.customers.length);
	const [open, setOpen] = useState(false);
	if (code === "" && !any) {
		return null;
	}
	return (
		<div className={`customer-switch ${code === "" ? "" : "on"}`}>
			<button type="button" aria-haspopup="dialog" aria-label={`${t.customers.choose}: ${name || t.customers.all}`} onClick={() => setOpen(true)}>
				<Icon name="customers" />
				<Name>{name || t.customers.all}</Name>
				<Icon name="down" />
			</button>
			{code !== "" && <Button slim look="plain" icon="close" aria-label={t.customers.showAll} onClick={() => turn("")} />}
			<ChoiceDialog open={open} setOpen={setOpen} title={t.customers.choose}>
				<Customers close={() => setOpen(false)} />
			</ChoiceDialog>
		</div>
	);
}

function Customers({ close }: { close: () => void }): ReactElement {
	const t = useText();
	const [text, setText] = useState("");
	const has = finder(text);
	const customers = (useCustomers().data?.customers ?? []).map((c) => ({ code: c.code, name: customerName(c) })).sort((a, b) => a.name.localeCompare(b.name));
	const found = [{ code: "", name: t.customers.all }, ...customers]
		.filter((c) => has(`${c.code} ${c.name}`))
		.map((c): Choice => ({ id: `customer-${c.code}`, label: c.name, hint: c.code, icon: "customers", run: () => turn(c.code) }));
	return <ChoiceList title={t.customers.choose} placeholder={t.customers.find} {...{ text, setText, found, close }} />;
}

/** Says how many entries of a list the switch hides, and offers to show them. */
export function OthersHidden({ count = 0 }: { count: number | undefined }): ReactElement | null {
	const w = useText().customers;
	return count === 0 ? null : (
		<p className="pad bar dim">
			{w.hidden(count)}
			<Button slim onClick={() => turn("")}>
				{w.showHidden}
			</Button>
		</p>
	);
}
