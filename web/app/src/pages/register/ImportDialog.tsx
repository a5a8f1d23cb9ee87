import { type ReactElement, useEffect, useState } from "react";
import { customerName, useCustomers } from "../../api/customers";
import { ownerWord, refreshRegister, undoChange, useTables } from "../../api/register";
import type { ImportPreview } from "../../gen/import_pb";
import { useAct } from "../../lib/act";
import { useCustomer } from "../../lib/customer";
import { useWords } from "../../text/register";
import { Dialog } from "../../ui/Dialog";
import { Freshness } from "../../ui/Freshness";
import { Meter } from "../../ui/Meter";
import { Button, Fault, Note, TextField } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { type Answers, maxMB, sendImport, useImportText } from "./import";
import { Notes, Outcome, said } from "./ImportPreview";
import "../../styles/import.css";

/** The preview of a file. While that of other answers is on its way, the last one stays and is not current. */
function usePreview(table: string, file: File, answers: Answers): { preview?: ImportPreview; error?: unknown; current: boolean } {
	const [last, setLast] = useState<{ preview?: ImportPreview; error?: unknown; answers?: Answers }>({});
	useEffect(() => {
		const left = new AbortController();
		const ask = async () => {
			for await (const { preview } of sendImport(table, file, answers, true, left.signal)) {
				if (!left.signal.aborted) {
					setLast({ preview, answers });
				}
			}
		};
		if (file.size <= maxMB << 20) {
			ask().catch((error: unknown) => left.signal.aborted || setLast(({ preview }) => ({ preview, error, answers })));
		}
		return () => left.abort();
	}, [table, file, answers]);
	return { ...last, current: last.answers === answers };
}

/** Shows what a file would do to a table, asks what it leaves open, imports it, and offers to take that back. */
export function ImportDialog({ table, file, onClose }: { table: string; file: File; onClose: () => void }): ReactElement {
	const all = useImportText();
	const t = all.importing;
	const words = useWords();
	const tables = useTables().data;
	const customers = useCustomers().data?.customers ?? [];
	const [answers, setAnswers] = useState<Answers>({ customer: useCustomer(), dates: "", currency: "", sheet: "", columns: {} });
	const [currency, setCurrency] = useState("");
	const { preview, error, current } = usePreview(table, file, answers);
	const act = useAct();
	const [written, setWritten] = useState<{ preview?: ImportPreview; done: number; total: number; change: string; whole?: boolean }>();
	const [kept, setKept] = useState<string[]>();

	const answer = (more: Partial<Answers>) => setAnswers({ ...answers, ...more });
	const fields = tables?.tables.find((one) => one.name === table)?.fields ?? [];
	const writable = tables?.writable ?? [];
	const v = written?.preview ?? preview;
	const asked = (code: string) => v?.questions.some((q) => q.code === code);
	const settled = v !== undefined && v.questions.length === 0 && error === undefined;
	const changes = settled && v.added + v.changed > 0;
	const allHeld = settled ? v.notes.find((note) => note.code === "all-held") : undefined;
	const finished = written?.whole === true || kept !== undefined;

	const write = async () => {
		try {
			for await (const { preview, done, total, change } of sendImport(table, file, answers, false)) {
				setWritten((before) => ({ preview: preview ?? before?.preview, done, total, change }));
			}
			setWritten((before) => before && { ...before, whole: true });
		} finally {
			await refreshRegister();
		}
	};
	/** The column that had a field gives it up, since two cannot have it. */
	const map = (heading: string, field: string) => {
		const others = Object.entries(answers.columns).filter(([, chosen]) => chosen !== field || field === "extra" || field === "-");
		answer({ columns: { ...Object.fromEntries(others), [heading]: field } });
	};
	const targets = (now: string): [string, string][] => {
		const usual = Object.entries(t.targets).filter(([key]) => key === now || ["extra", "-", "customer", "currency"].includes(key));
		const own = fields.filter((f) => !f.internal || f.key === now).map((f): [string, string] => [f.key, words.field(f.key)]);
		return [...usual, ...own];
	};
	const owner = (code: string) => {
		const known = customers.find((c) => c.code === code);
		return code === "" ? all.customers.own : known ? customerName(known) : code;
	};
	const open: [string, string] = ["", t.choose];

	return (
		<Dialog
			open
			close={onClose}
			sticky={act.busy}
			disposable={finished}
			className="import"
			title={t.title(file.name, words.table(table))}
			footer={
				<>
					{written?.change && kept === undefined && (
						<Button disabled={act.busy} onClick={() => void act.run(() => undoChange(written.change).then(setKept))}>
							{t.undo}
						</Button>
					)}
					<Button look={finished ? "main" : undefined} disabled={act.busy} onClick={onClose}>
						{written ? all.common.close : all.common.cancel}
					</Button>
					{!finished && (
						<Button look="main" disabled={act.busy || !current || !changes} onClick={() => void act.run(write)}>
							{t.verb}
						</Button>
					)}
				</>
			}
		>
			<div role="status">
				{file.size > maxMB << 20 ? (
					<Note tone="bad">{t.tooLarge(maxMB)}</Note>
				) : kept !== undefined ? (
					<Note tone={kept.length > 0 ? "warn" : "ok"}>
						{t.undone}
						{kept.map((why) => (
							<div key={why}>
								<bdi>{why}</bdi>
							</div>
						))}
					</Note>
				) : written?.whole ? (
					<Note tone="ok">{written.change === "" ? t.nothing : t.imported}</Note>
				) : written && act.busy ? (
					<>
						{t.progress(words.number(written.done), words.number(written.total))} <Meter ratio={written.done / Math.max(written.total, 1)} tone="accent" />
					</>
				) : written?.done ? (
					<Note tone="warn">{t.stopped}</Note>
				) : !current || act.busy ? (
					t.reading
				) : allHeld ? (
					<Note tone="warn">
						<bdi>{said(t.remarks, allHeld)}</bdi>
					</Note>
				) : (
					settled && !changes && <Note>{t.nothing}</Note>
				)}
			</div>
			{error !== undefined && <Fault error={error} />}
			{act.error !== null && <Fault error={act.error} />}
			<Freshness of={v?.freshness} />
			{v?.questions.map((q) => (
				<Note key={q.code} tone="warn">
					<bdi>{said(t.questions, q)}</bdi>
				</Note>
			))}
			{!finished && (
				<fieldset className="field-row" disabled={act.busy}>
					{writable.length > 1 && (
						<Select
							label={t.customer}
							value={answers.customer || (writable.includes("") ? "-" : "")}
							set={(customer) => answer({ customer })}
							options={[...(writable.includes("") ? [] : [open]), ...writable.map((code): [string, string] => [ownerWord(code), owner(code)])]}
						/>
					)}
					{v !== undefined && v.sheets.length > 1 && (
						<Select label={t.sheet} value={answers.sheet || v.sheet} set={(sheet) => answer({ sheet, columns: {} })} options={v.sheets.map((name) => [name, name])} />
					)}
					{(asked("dates") || answers.dates !== "") && (
						<Select label={t.dates} value={answers.dates} set={(dates) => answer({ dates })} options={[open, ["dmy", t.dmy], ["mdy", t.mdy]]} />
					)}
					{(asked("currency") || currency !== "") && (
						<TextField
							label={t.currency}
							note={t.currencyNote}
							maxLength={3}
							value={currency}
							set={(typed) => {
								setCurrency(typed.toUpperCase());
								if (typed.length === 3 || answers.currency !== "") {
									answer({ currency: typed.length === 3 ? typed : "" });
								}
							}}
						/>
					)}
				</fieldset>
			)}
			{settled && kept === undefined && <Outcome of={v} fields={fields} />}
			{v !== undefined && kept === undefined && <Notes of={v} />}
			{v !== undefined && !finished && (
				<>
					<h3>{t.columns}</h3>
					<fieldset className="field-row" disabled={act.busy}>
						{v.columns.map(({ heading, field, example }) => (
							<Select
								key={heading}
								label={heading}
								note={example || undefined}
								value={(!current && Object.hasOwn(answers.columns, heading) && answers.columns[heading]) || field}
								set={(chosen) => map(heading, chosen)}
								options={field === "secret" ? [[field, t.targets.secret]] : targets(field)}
							/>
						))}
					</fieldset>
				</>
			)}
		</Dialog>
	);
}
