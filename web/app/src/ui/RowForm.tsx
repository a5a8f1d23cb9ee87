import { type ReactElement, useId, useState } from "react";
import { useCustomerNames } from "../api/customers";
import { addRow, firstWritable, setFields, undoChange, useTables } from "../api/register";
import type { Conflict, Row, Table } from "../gen/register_pb";
import { useAct } from "../lib/act";
import { useCustomer } from "../lib/customer";
import { extraKeys, factOf } from "../lib/row";
import { keep, kept, useLanguage } from "../lib/settings";
import { idsIn, read, typedForm } from "../lib/stored";
import { type registerTexts, useRegisterText, useWords } from "../text/register";
import { Answer } from "./Answer";
import { Dialog } from "./Dialog";
import { Button, Fault, Note, TextField } from "./parts";
import { type FormField, RowField } from "./RowField";
import { RowPicker } from "./RowPicker";
import { Select } from "./Select";
import { say } from "./toast";

interface Props {
	table: string;
	/** Without it, a row is added. */
	row?: Row | undefined;
	/** Values to begin with, in the stored form, and the names of the rows that they link to, by ID. */
	preset?: Record<string, string>;
	names?: Record<string, string>;
	/** The code of a new row's customer. Without it the form asks, beginning with the switch's. */
	customer?: string;
	/** The keys of the fields that are not folded away. */
	first?: string[];
	title?: string;
	close: () => void;
	saved?: (row: Row) => void;
}

/** The one form for the rows of all tables, as a dialog. */
export function RowForm(props: Props): ReactElement {
	const t = useRegisterText();
	const words = useWords();
	const tables = useTables();
	const table = tables.data?.tables.find((one) => one.name === props.table);
	const title = props.title ?? (props.row ? t.register.edit(props.row.name) : t.register.add(words.one(props.table)));
	return table === undefined ? (
		<Dialog open close={props.close} title={title}>
			<Answer of={tables}>{() => null}</Answer>
		</Dialog>
	) : (
		<Form {...props} title={title} described={table} writable={tables.data?.writable ?? []} />
	);
}

/** Says that a change was made, and offers to take it back. */
export function sayChanged(text: string, change: string, t: typeof registerTexts.en): void {
	say(text, change === "" ? undefined : { word: t.edit.undo, act: () => undoAndSay(change, t) });
}

export async function undoAndSay(id: string, t: typeof registerTexts.en): Promise<void> {
	const left = await undoChange(id);
	say(left.length === 0 ? t.register.undone : t.register.undonePartly(left.join("; ")));
}

/** What people usually fill in, besides the columns of the list. */
const usual: Record<string, string[]> = { contracts: ["term_months", "renews_months", "notice"], decisions: ["reason"], runbooks: ["text"] };

function Form(props: Props & { title: string; described: Table; writable: string[] }): ReactElement {
	const { described: table, writable, preset = {}, close } = props;
	const t = useRegisterText();
	const words = useWords();
	const language = useLanguage();
	const customerName = useCustomerNames();
	const chosen = useCustomer();
	const id = useId();
	const { busy, error, run } = useAct();
	// The row as the person saw it, whatever is fetched while they type.
	const [row] = useState(props.row);
	const [owner, setOwner] = useState(row?.customer ?? props.customer ?? firstWritable(writable, chosen));
	const customer = owner ?? "";
	const [typed, setTyped] = useState(new Map<string, string>());
	const [names, setNames] = useState({ ...row?.names, ...props.names });
	const [added, setAdded] = useState<{ key: string; value: string }[]>([]);
	const [met, setMet] = useState<{ now: Row; conflicts: Conflict[]; theirs: string[] }>();

	const extras = extraKeys(table, row).map((key): FormField => ({ key, type: "text", choices: [], to: "" }));
	const fields: FormField[] = [...table.fields.filter((f) => !f.internal), ...extras];
	const had = new Map(Object.entries(row?.fields ?? {}));
	const begun = new Map([...had, ...Object.entries(preset)]);
	const first = props.first ?? [...table.fields.filter((f) => f.listed).map((f) => f.key), ...(usual[table.name] ?? []), ...begun.keys()];
	const labelOf = (f: FormField): string => (extras.includes(f) ? f.key : words.field(f.key));
	const storedOf = (f: FormField): string | undefined => {
		const text = typed.get(f.key);
		const currency = /^[A-Z]{3}(?= )/.exec(begun.get(f.key) ?? "")?.[0] ?? kept("currency") ?? "EUR";
		return text === undefined ? (begun.get(f.key) ?? "") : read(f.type, text, language, currency);
	};
	const own = added.map((a): [string, string] => [a.key.trim(), a.value.trim()]).filter(([key, value]) => key !== "" && value !== "");
	const values = new Map([...Object.entries(preset), ...fields.map((f): [string, string | undefined] => [f.key, storedOf(f)]), ...own]);
	const changes = [...values].filter((e): e is [string, string] => e[1] !== undefined && e[1] !== (had.get(e[0]) ?? "") && !met?.theirs.includes(e[0]));
	const taken = (key: string, i: number): boolean =>
		fields.some((f) => [f.key, labelOf(f)].some((name) => name.toLowerCase() === key.trim().toLowerCase())) || added.slice(0, i).some((a) => key !== "" && a.key.trim() === key.trim());

	const save = async (): Promise<void> => {
		if (row !== undefined && changes.length === 0) {
			return close();
		}
		const sent = Object.fromEntries(changes);
		const answer = await (row === undefined ? addRow(table.name, customer, sent) : setFields(met?.now ?? row, sent));
		if (answer.row === undefined) {
			return;
		}
		if (answer.conflicts.length > 0) {
			return setMet({ now: answer.row, conflicts: answer.conflicts, theirs: met?.theirs ?? [] });
		}
		if (sent.cost) {
			keep("currency", sent.cost.slice(0, 3));
		}
		sayChanged(t.register.saved(answer.row.name), answer.change, t);
		close();
		props.saved?.(answer.row);
	};
	const control = (f: FormField, i: number): ReactElement => {
		const set = (text: string): void => setTyped((before) => new Map(before).set(f.key, text));
		const fact = factOf(row, f.key);
		const note = fact === "" || fact === storedOf(f) ? undefined : t.register.fromDevice(words.value(f.type, fact));
		return f.type === "link" || f.type === "links" ? (
			<RowPicker
				key={f.key}
				{...{ customer, note }}
				label={labelOf(f)}
				table={f.to}
				many={f.type === "links"}
				except={row?.id}
				value={idsIn(storedOf(f)).map((id) => ({ id, name: names[id] ?? "" }))}
				set={(picked) => {
					setNames((before) => ({ ...before, ...Object.fromEntries(picked.map((p) => [p.id, p.name])) }));
					set(picked.map((p) => p.id).join(" "));
				}}
			/>
		) : (
			<RowField
				key={f.key}
				{...{ set, note }}
				field={f}
				label={labelOf(f)}
				typed={typed.get(f.key) ?? typedForm(f.type, begun.get(f.key) ?? "", language)}
				stored={storedOf(f)}
				autoFocus={i === 0 && first.includes(f.key)}
			/>
		);
	};
	const change = (i: number, part: { key?: string; value?: string }): void => setAdded(added.map((a, at) => (at === i ? { ...a, ...part } : a)));

	return (
		<Dialog
			open
			close={close}
			title={props.title}
			className="row-form"
			footer={
				<>
					<Button onClick={close}>{t.common.cancel}</Button>
					<Button look="main" type="submit" form={id} disabled={busy || (row === undefined && changes.length === 0) || added.some((a, i) => taken(a.key, i))}>
						{t.register.save}
					</Button>
				</>
			}
		>
			<form
				id={id}
				className="stack"
				onSubmit={(e) => (e.preventDefault(), void run(save))}
				// The browser cannot point at a field that is folded away.
				onInvalid={(e) => (e.target as Element).closest("details")?.setAttribute("open", "")}
			>
				{met !== undefined ? (
					<Conflicts {...met} fields={fields} set={(theirs) => setMet({ ...met, theirs })} />
				) : (
					<>
						<div className="row-fields">
							{row === undefined && props.customer === undefined && writable.length > 1 && (
								<Select label={t.customers.one} value={owner} set={setOwner} options={writable.map((code) => [code, code === "" ? t.customers.own : customerName(code)])} />
							)}
							{fields.filter((f) => first.includes(f.key)).map(control)}
						</div>
						<details>
							<summary>{t.register.moreFields}</summary>
							<div className="row-fields">
								{fields.filter((f) => !first.includes(f.key)).map(control)}
								{added.map((a, i) => (
									<div key={i} className="row-fields wide">
										<TextField label={t.register.fieldName} note={taken(a.key, i) ? t.register.fieldTaken : undefined} value={a.key} set={(key) => change(i, { key })} required={a.value !== ""} autoFocus />
										<TextField label={t.register.fieldValue} value={a.value} set={(value) => change(i, { value })} />
									</div>
								))}
								<div className="wide">
									<Button slim icon="plus" onClick={() => setAdded([...added, { key: "", value: "" }])}>
										{t.register.addField}
									</Button>
								</div>
							</div>
						</details>
					</>
				)}
				{error !== null && (
					<div ref={reveal}>
						<Fault error={error} />
					</div>
				)}
			</form>
		</Dialog>
	);
}

const reveal = (element: HTMLElement | null): void => void element?.scrollIntoView({ block: "nearest" });

/** Both values of each field that somebody else has changed too. theirs has the keys for which the person gives way. */
function Conflicts({ conflicts, fields, theirs, set }: { conflicts: Conflict[]; fields: FormField[]; theirs: string[]; set: (theirs: string[]) => void }): ReactElement {
	const t = useRegisterText().register;
	const words = useWords();
	return (
		<>
			<div role="alert">
				<Note tone="warn">{t.conflict}</Note>
			</div>
			{conflicts.map((c) => (
				<fieldset key={c.key} className="conflict">
					<legend className="label">{words.field(c.key)}</legend>
					{[false, true].map((other) => (
						<label key={String(other)} className="check">
							<input type="radio" name={c.key} checked={theirs.includes(c.key) === other} onChange={() => set(other ? [...theirs, c.key] : theirs.filter((key) => key !== c.key))} />
							<span>
								<span className="dim">{other ? t.theirs(c.author) : t.mine}: </span>
								<bdi className="lines">{words.value(fields.find((f) => f.key === c.key)?.type ?? "text", other ? c.theirs : c.mine) || t.notSet}</bdi>
							</span>
						</label>
					))}
				</fieldset>
			))}
		</>
	);
}
