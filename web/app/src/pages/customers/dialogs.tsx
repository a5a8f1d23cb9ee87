import { type ReactElement, useId, useState } from "react";
import { customerClient, customerName, refreshCustomers } from "../../api/customers";
import { cache } from "../../api/queries";
import type { AddCustomerResponse, Customer } from "../../gen/customers_pb";
import { useAct } from "../../lib/act";
import { customerCode, setCustomer } from "../../lib/customer";
import { href } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { useSentences } from "../../text/sentences";
import { CustomerAccess } from "../../ui/CustomerAccess";
import { Dialog } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { List } from "../../ui/List";
import { Button, Fault, Name, Note, TextField } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { Managers, type MandateChoices, signMandates } from "./Managers";
import { useText } from "./text";

/** A profile as it is typed. */
type Form = Record<"name" | "contact" | "language" | "timezone" | "target" | "answerHours" | "criticalAnswerHours", string>;

/** The hours within which tickets are answered outside a crisis, as fleet.AnswerTime has them. 0 stands for the default. */
export function answerHoursOf(agreed = 0, agreedCritical = 0): [usual: number, critical: number] {
	const usual = agreed || 24;
	return [usual, agreedCritical || Math.min(4, usual)];
}

const profileOf = ({ target, answerHours, criticalAnswerHours, ...rest }: Form) => ({
	...rest,
	availabilityTarget: Number(target),
	answerHours: Number(answerHours),
	criticalAnswerHours: Number(criticalAnswerHours),
});

function Fields({ form, set }: { form: Form; set: (form: Form) => void }): ReactElement {
	const w = useText().customers;
	const zones = useId();
	const [usual, critical] = answerHoursOf(Number(form.answerHours));
	const field = (key: keyof Form) => ({ value: form[key], set: (value: string) => set({ ...form, [key]: value }) });
	return (
		<>
			<TextField label={w.contact} note={w.contactNote} {...field("contact")} />
			<div className="two">
				<Select label={w.language} options={[["en", "English"], ["de", "Deutsch"]]} {...field("language")} />
				<TextField label={w.targetField} type="number" min={1} max={100} step="any" required {...field("target")} />
			</div>
			<div className="two">
				<TextField label={w.answerHours} type="number" min={1} max={720} placeholder={String(usual)} {...field("answerHours")} />
				<TextField label={w.criticalAnswerHours} type="number" min={1} max={usual} placeholder={String(critical)} {...field("criticalAnswerHours")} />
			</div>
			<TextField label={w.timezone} note={w.timezoneNote} list={zones} {...field("timezone")} />
			<datalist id={zones}>
				{Intl.supportedValuesOf("timeZone").map((zone) => (
					<option key={zone} value={zone} />
				))}
			</datalist>
		</>
	);
}

/** Asks for a new customer, shows what adding them does, and then leads on to their first machine. */
export function AddDialog({ close }: { close: () => void }): ReactElement {
	const t = useText();
	const w = t.customers;
	const id = useId();
	const [form, setForm] = useState<Form>({ name: "", contact: "", language: useLanguage(), timezone: Intl.DateTimeFormat().resolvedOptions().timeZone, target: "99.5", answerHours: "", criticalAnswerHours: "" });
	const [code, setCode] = useState("");
	const [preview, setPreview] = useState<AddCustomerResponse>();
	const { busy, error, run, forget } = useAct();
	const submit = async (): Promise<void> => {
		const answer = await customerClient.add({ code, profile: profileOf(form), dryRun: preview === undefined, shown: preview?.shown });
		if (preview === undefined) {
			setPreview(answer);
			return;
		}
		void cache.invalidateQueries({ queryKey: ["policy"] });
		await refreshCustomers();
		setCustomer(answer.code);
		location.replace(href("customers", answer.code, "onboarding"));
	};
	return (
		<Dialog
			open
			close={close}
			title={w.add}
			footer={
				<>
					{preview ? <Button onClick={() => (setPreview(undefined), forget())}>{t.edit.back}</Button> : <Button onClick={close}>{t.common.cancel}</Button>}
					<Button look="main" type="submit" form={id} disabled={busy}>
						{preview ? w.sign : t.edit.review}
					</Button>
				</>
			}
		>
			<form id={id} className="stack" onSubmit={(e) => (e.preventDefault(), void run(submit))}>
				{preview ? (
					<Preview name={form.name} preview={preview} />
				) : (
					<>
						<TextField label={t.common.name} value={form.name} set={(name) => setForm({ ...form, name })} required autoFocus />
						<TextField label={w.code} note={w.codeNote} placeholder={customerCode(form.name)} value={code} set={setCode} />
						<Fields form={form} set={setForm} />
					</>
				)}
				{error !== null && <Fault error={error} />}
			</form>
		</Dialog>
	);
}

function Preview({ name, preview: p }: { name: string; preview: AddCustomerResponse }): ReactElement {
	const t = useText();
	const w = t.customers;
	const inLanguage = useSentences();
	return (
		<>
			<p>
				<strong>
					<Name className="whole">{name}</Name>
				</strong>{" "}
				{w.getsCode} <code>{p.code}</code>.
			</p>
			{p.first && <Note tone="warn">{w.first}</Note>}
			{p.labels.length > 0 && (
				<List
					rows={p.labels}
					id={(l) => l.label}
					cells={[
						{ header: w.label, cell: (l) => <Name>{l.label}</Name> },
						{ header: w.becomes, cell: (l) => <code>{l.code}</code> },
						{ header: t.offer.where, cell: (l) => l.machines },
						{ header: w.sources, hide: "s", cell: (l) => l.sources },
						{ header: w.sites, hide: "s", cell: (l) => <Name className="whole">{l.sites.join(", ")}</Name> },
					]}
				/>
			)}
			{p.cut.map((cut) => (
				<Note key={cut.line} tone="warn">
					{w.cut(cut.line, cut.customers.join(", "))} <code>{cut.grant}</code>
				</Note>
			))}
			<ul className="bullets">
				{p.notes.map((note) => (
					<li key={note}>
						<bdi>{inLanguage(note)}</bdi>
					</li>
				))}
			</ul>
		</>
	);
}

export function ChangeAccess({ customer }: { customer: string }): ReactElement {
	const [open, setOpen] = useState(false);
	return (
		<>
			<Button slim onClick={() => setOpen(true)}>
				{useText().customers.changeAccess}
			</Button>
			{open && <CustomerAccess customer={customer} close={() => setOpen(false)} />}
		</>
	);
}

export function EditDialog({ customer: c, close }: { customer: Customer; close: () => void }): ReactElement {
	const t = useText();
	const w = t.customers;
	const { contact = "", language, timezone = "", availabilityTarget, answerHours, criticalAnswerHours } = c.profile ?? {};
	const hours = { answerHours: String(answerHours || ""), criticalAnswerHours: String(criticalAnswerHours || "") };
	const [before] = useState<Form>({ name: customerName(c), contact, language: language || "en", timezone, target: String(availabilityTarget || 99.5), ...hours });
	const [seen] = useState(c.profile);
	const [form, setForm] = useState(before);
	const [mandates, setMandates] = useState<MandateChoices>(new Map());
	const labels: Form = { name: t.common.name, contact: w.contact, language: w.language, timezone: w.timezone, target: w.target, answerHours: w.answerHours, criticalAnswerHours: w.criticalAnswerHours };
	const changed = (Object.keys(labels) as (keyof Form)[]).filter((key) => form[key] !== before[key]);
	// Only what was changed is sent, so that a colleague's change to another field stays.
	const submit = async (): Promise<void> => {
		const typed = profileOf(form);
		const fields = changed.map((key) => (key === "target" ? "availabilityTarget" : key)).map((key) => [key, typed[key]]);
		if (changed.length > 0) {
			await customerClient.set({ customer: c.code, seen, ...Object.fromEntries(fields) });
		}
		await signMandates(c.code, mandates);
		await refreshCustomers();
	};
	return (
		<FormDialog title={t.edit.title(before.name)} verb={t.edit.sign} close={close} submit={submit} waiting={changed.length + mandates.size === 0}>
			<TextField label={t.common.name} value={form.name} set={(name) => setForm({ ...form, name })} required autoFocus />
			<Fields form={form} set={setForm} />
			<Managers customer={c.code} choices={mandates} set={setMandates} />
			<ul className="changes small" aria-live="polite">
				{changed.map((key) => (
					<li key={key}>
						{labels[key]}: <del>{before[key] || "–"}</del> → <ins>{form[key] || "–"}</ins>
					</li>
				))}
			</ul>
		</FormDialog>
	);
}
