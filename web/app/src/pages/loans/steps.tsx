import type { MessageInitShape } from "@bufbuild/protobuf";
import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { loans } from "../../api/loans";
import { useWhoami } from "../../api/queries";
import { firstWritable, refreshRegister, useTables } from "../../api/register";
import type { LoanStepRequestSchema, LoanStepResponse } from "../../gen/loans_pb";
import type { Row } from "../../gen/register_pb";
import { useCustomer } from "../../lib/customer";
import { useLanguage } from "../../lib/settings";
import { readDate, typedForm } from "../../lib/stored";
import { useWords } from "../../text/register";
import { Dialog } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { Link } from "../../ui/InstallerLink";
import { Button, Command, Note, TextField, Time } from "../../ui/parts";
import { RowField } from "../../ui/RowField";
import { type Picked, RowPicker } from "../../ui/RowPicker";
import { Select } from "../../ui/Select";
import { say } from "../../ui/toast";
import { useText } from "./text";

export const personOf = (loan: Row): string => loan.names[loan.fields.person ?? ""] ?? loan.name;

/** Takes a step, and says what has become of the loan. */
export function useStep(): (request: MessageInitShape<typeof LoanStepRequestSchema>) => Promise<LoanStepResponse> {
	const t = useText();
	const words = useWords();
	return async (request) => {
		const answer = await loans.step(request);
		const { loan, inviteLeft, memberLeft, tagged, untagged } = answer;
		if (loan?.row) {
			const remark = loan.eligible === "no" ? ` (${t.loans.against})` : "";
			say(t.loans.now(personOf(loan.row), words.choice(loan.row.fields.state ?? "")) + remark);
		}
		for (const warning of [inviteLeft && t.loans.inviteLeft(inviteLeft), memberLeft && t.loans.memberLeft(memberLeft), tagged && t.loans.tagged(tagged), untagged && t.loans.untagged(untagged)].filter(Boolean)) {
			say(warning);
		}
		void refreshRegister();
		return answer;
	};
}

export function RequestDialog({ close }: { close: () => void }): ReactElement {
	const t = useText();
	const words = useWords();
	const step = useStep();
	const customerName = useCustomerNames();
	const writable = useTables().data?.writable ?? [];
	const chosen = useCustomer();
	const [customer, setCustomer] = useState(firstWritable(writable, chosen));
	const [person, setPerson] = useState<Picked[]>([]);
	const [note, setNote] = useState("");
	return (
		<FormDialog title={t.loans.newRequest} verb={t.loans.steps.request} close={close} waiting={person.length === 0} submit={() => step({ step: "request", name: person[0]?.id ?? "", values: { note } })}>
			{chosen === "" && writable.length > 1 && (
				<Select label={t.common.customer} value={customer} set={(code) => (setCustomer(code), setPerson([]))} options={writable.map((code) => [code, code === "" ? t.loans.yourFirm : customerName(code)])} />
			)}
			<RowPicker label={words.field("person")} table="people" customer={customer ?? ""} value={person} set={setPerson} />
			<TextField label={words.field("note")} value={note} set={setNote} />
		</FormDialog>
	);
}

export function ApproveDialog({ loan, close }: { loan: Row; close: () => void }): ReactElement {
	const w = useText().loans;
	const words = useWords();
	const step = useStep();
	const wished = loan.fields.component;
	const [component, setComponent] = useState<Picked[]>(wished === undefined ? [] : [{ id: wished, name: loan.names[wished] ?? "" }]);
	const submit = (): Promise<unknown> => step({ step: "approve", name: loan.id, component: component[0]?.id ?? "" });
	return (
		<FormDialog title={w.approveTitle(personOf(loan))} verb={w.steps.approve} close={close} submit={submit}>
			<RowPicker label={words.field("component")} note={w.anyLaptop} table="components" customer={loan.customer} where={{ state: "in stock" }} value={component} set={setComponent} />
		</FormDialog>
	);
}

export function ShipDialog({ loan, close, shipped }: { loan: Row; close: () => void; shipped: (answer: LoanStepResponse) => void }): ReactElement {
	const w = useText().loans;
	const words = useWords();
	const step = useStep();
	const language = useLanguage();
	const admin = useWhoami().data?.admin ?? false;
	const [method, setMethod] = useState(loan.fields.method ?? "courier");
	const [tracking, setTracking] = useState(loan.fields.tracking ?? "");
	const [typedDue, setDue] = useState(typedForm("date", loan.fields.due ?? "", language));
	const [invite, setInvite] = useState("approval");
	const due = typedDue.trim() === "" ? "" : readDate(typedDue.trim(), language);
	const submit = (): Promise<void> =>
		step({ step: "ship", name: loan.id, values: { method, tracking, due: due ?? "" }, noApproval: invite === "direct", noInvite: invite === "none" }).then(shipped);
	return (
		<FormDialog title={w.shipTitle(personOf(loan))} verb={w.steps.ship} close={close} submit={submit}>
			<div className="two">
				<Select label={words.field("method")} value={method} set={setMethod} options={["pickup", "courier", "vendor"].map((m) => [m, words.choice(m)])} />
				<TextField label={words.field("tracking")} value={tracking} set={setTracking} />
			</div>
			<RowField field={{ key: "due", type: "date", choices: [], to: "" }} label={w.dueBack} typed={typedDue} stored={due} set={setDue} />
			<Select label={w.invite} value={invite} set={setInvite} options={Object.entries(w.invites).filter(([how]) => admin || how !== "direct")} />
		</FormDialog>
	);
}

/** Shows a shipment's link, which is kept nowhere. */
export function LinkDialog({ of: { link, expires }, close }: { of: LoanStepResponse; close: () => void }): ReactElement {
	const t = useText();
	return (
		<Dialog open sticky close={close} title={t.loans.linkTitle} footer={<Button look="main" onClick={close}>{t.common.close}</Button>}>
			<div className="stack">
				<Note>
					{t.loans.linkOnce} {t.loans.linkEnds} <Time ms={Number(expires)} />.
				</Note>
				<Link link={link} />
				<p className="dim">Linux</p>
				<Command text={`sudo warren install --now --invite '${link}'`} link />
				<p className="dim">Windows</p>
				<Command text={`msiexec /i warren.msi /qn INVITE="${link}"`} link />
			</div>
		</Dialog>
	);
}
