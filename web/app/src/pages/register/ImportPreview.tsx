import type { ReactElement, ReactNode } from "react";
import type { ImportPreview, ImportRemark, ImportRow } from "../../gen/import_pb";
import type { Field } from "../../gen/register_pb";
import { useWords } from "../../text/register";
import { Note } from "../../ui/parts";
import { useImportText } from "./import";

/** A remark in the reader's language, or else as the node says it. */
export function said(words: Record<string, (text: string, column: string) => string>, r: ImportRemark): string {
	const own = Object.hasOwn(words, r.code) ? words[r.code] : undefined;
	return own?.(r.text, r.column) ?? `${r.reason.charAt(0).toUpperCase()}${r.reason.slice(1)}.`;
}

/** The codes of the notes that ask the reader to check something. */
const warnings = ["unread", "remark", "title-name", "all-seats", "renewal-unclear", "name-only", "beside"];

/** The notes about a file and its columns. That every line is held back is the dialog's status instead. */
export function Notes({ of: v }: { of: ImportPreview }): ReactElement {
	const t = useImportText().importing;
	const notes = v.notes.filter((note) => note.code !== "all-held");
	return (
		<>
			{notes.map((note) => {
				const text = <bdi>{said(t.remarks, note)}</bdi>;
				return warnings.includes(note.code) ? (
					<Note key={note.code + note.column} tone="warn">
						{text}
					</Note>
				) : (
					<p key={note.code + note.column} className="small">
						{text}
					</p>
				);
			})}
		</>
	);
}

/** A list that folds, and says how much it leaves out. */
function Part({ title, total, open, children }: { title: string; total: number; open?: boolean; children: ReactNode[] }): ReactElement | null {
	const t = useImportText().importing;
	const words = useWords();
	return total === 0 ? null : (
		<details open={open}>
			<summary>
				{title} ({words.number(total)})
			</summary>
			<ul>
				{children}
				{total > children.length && <li>{t.more(words.number(total - children.length))}</li>}
			</ul>
		</details>
	);
}

/** What an import does: its counts, and the lines, cells and rows behind them. */
export function Outcome({ of: v, fields }: { of: ImportPreview; fields: Field[] }): ReactElement {
	const t = useImportText().importing;
	const words = useWords();
	const remark = (r: ImportRemark) => (
		<li key={`${r.line} ${r.column}`}>
			<strong>{t.line(r.line)}</strong> <bdi>{r.column}</bdi> {r.text !== "" && <bdi className="import-cell">{r.text}</bdi>}{" "}
			<bdi>{said(t.remarks, r)}</bdi> {r.lines.length > 1 && t.together(r.lines.join(", "))}
		</li>
	);
	const row = (r: ImportRow) => (
		<li key={r.line}>
			<strong>
				<bdi>{r.name}</bdi>
			</strong>
			{r.differences
				.filter((d) => !r.added || d.key !== "name")
				.map(({ key, before, after }) => {
					const type = fields.find((f) => f.key === key)?.type ?? "text";
					return (
						<span key={key}>
							{" · "}
							<bdi>{words.field(key)}</bdi>: {before !== "" && <del>{words.value(type, before)}</del>} <bdi>{words.value(type, after)}</bdi>
						</span>
					);
				})}
		</li>
	);
	return (
		<>
			<dl className="import-counts">
				{(Object.keys(t.counts) as (keyof typeof t.counts)[]).map((key) => (
					<div key={key}>
						<dt>{t.counts[key]}</dt>
						<dd>{words.number(v[key])}</dd>
					</div>
				))}
			</dl>
			<Part title={t.held} total={v.heldBack} open={v.heldBack <= 10}>
				{v.held.map(remark)}
			</Part>
			<Part title={t.problems} total={v.totalProblems} open={v.totalProblems <= 10}>
				{v.problems.map(remark)}
			</Part>
			<Part title={t.changes} total={v.changed} open={v.changed <= 10}>
				{v.rows.filter((r) => !r.added).map(row)}
			</Part>
			<Part title={t.additions} total={v.added}>
				{v.rows.filter((r) => r.added).map(row)}
			</Part>
			<Part title={t.vendors} total={v.vendors.length}>
				{v.vendors.slice(0, 100).map((name, i) => (
					<li key={i}>
						<bdi>{name}</bdi>
					</li>
				))}
			</Part>
			<Part title={t.skipped} total={v.totalSkipped}>
				{v.skipped.map(remark)}
			</Part>
		</>
	);
}
