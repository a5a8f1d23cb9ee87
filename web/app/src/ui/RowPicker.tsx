import { type KeyboardEvent, type ReactElement, useEffect, useRef, useState } from "react";
import { problemOf } from "../api/fault";
import { addRow, ownerWord, useRows } from "../api/register";
import { useSettled } from "../lib/settled";
import { errorLine } from "../text/error";
import { useRegisterText, useWords } from "../text/register";
import { Button, Field, Name } from "./parts";
import { complain } from "./toast";

export interface Picked {
	id: string;
	name: string;
}

const limit = 8;

/** Chooses rows by a search on the node, among those that a row of a customer may link to. Vendors and people can be added on the way. */
export function RowPicker(props: {
	label: string;
	/** Empty for any. */
	table: string;
	/** The code of the customer whose row gets the link; "" is the provider. */
	customer: string;
	value: Picked[];
	set: (value: Picked[]) => void;
	many?: boolean;
	where?: Record<string, string>;
	/** The ID of a row that is not offered. */
	except?: string;
	note?: string;
}): ReactElement {
	const { table, customer, value, set, many, where } = props;
	const t = useRegisterText();
	const words = useWords();
	const [text, setText] = useState("");
	const [open, setOpen] = useState(false);
	const [at, setAt] = useState(0);
	const input = useRef<HTMLInputElement>(null);
	const menu = useRef<HTMLDivElement>(null);
	const search = useSettled(text).trim();
	const query = { table, search, where, limit: limit + value.length };
	const own = useRows({ ...query, customer: ownerWord(customer) }, { enabled: open });
	const providers = useRows({ ...query, customer: "-" }, { enabled: open && customer !== "" });
	const answered = search === text.trim() && own.data !== undefined;
	const answers = answered ? [own.data, providers.data].filter((a) => a !== undefined) : [];
	const rows = answers.flatMap((a) => a.rows);

	const pick = (row: Picked): void => {
		set([...(many ? value : []), { id: row.id, name: row.name }]);
		setText("");
		setOpen(false);
	};
	const options = rows
		.filter((r) => r.id !== props.except && !value.some((v) => v.id === r.id))
		.map((r) => ({ label: r.name, hint: table === "" ? words.one(r.table) : (r.fields.tag ?? r.fields.email ?? ""), run: () => pick(r) }));
	if (answered && search !== "" && ["vendors", "people"].includes(table) && !rows.some((r) => r.name.toLowerCase() === search.toLowerCase())) {
		const run = (): void => {
			setOpen(false);
			addRow(table, customer, { name: search }).then((added) => added.row && pick(added.row), complain);
		};
		options.push({ label: t.register.create(search), hint: words.one(table), run });
	}
	const listed = open && options.length > 0;
	const chosen = Math.min(at, options.length - 1);
	const more = answers.some((a) => a.total > a.rows.length) ? t.register.moreMatch : "";
	const remark = own.error !== undefined ? errorLine(problemOf(own.error), t) : !answered ? t.common.loading : options.length === 0 ? t.register.noMatch : more;

	useEffect(() => input.current?.setCustomValidity(text.trim() === "" ? "" : t.register.pick), [text, t]);
	useEffect(() => void menu.current?.scrollIntoView({ block: "nearest" }), [open, options.length]);
	const key = (e: KeyboardEvent): void => {
		const step = { ArrowDown: 1, ArrowUp: -1 }[e.key];
		if (step !== undefined) {
			e.preventDefault();
			setAt(listed ? (chosen + step + options.length) % options.length : 0);
			setOpen(true);
		} else if (e.key === "Enter" && open) {
			e.preventDefault();
			options[chosen]?.run();
		} else if (e.key === "Escape") {
			setOpen(false);
		}
	};
	return (
		<Field label={props.label} note={props.note}>
			{(id, noteId) => (
				<div className="picker">
					<div className="input picked">
						{value.map((v) => (
							<span key={v.id} className="chip">
								<Name>{v.name || t.register.gone}</Name>
								<Button slim look="plain" icon="close" aria-label={t.register.unlink(v.name || t.register.gone)} onClick={() => set(value.filter((other) => other !== v))} />
							</span>
						))}
						<input
							ref={input}
							id={id}
							role="combobox"
							aria-expanded={listed}
							aria-controls={listed ? `${id}-list` : undefined}
							aria-activedescendant={listed ? `${id}-${chosen}` : undefined}
							aria-describedby={noteId}
							autoComplete="off"
							placeholder={value.length === 0 ? t.register.find : undefined}
							value={text}
							onChange={(e) => (setText(e.target.value), setAt(0), setOpen(true))}
							onClick={() => setOpen(true)}
							onBlur={() => setOpen(false)}
							onKeyDown={key}
						/>
					</div>
					{open && (
						<div ref={menu} className="menu completions" onMouseDown={(e) => e.preventDefault()}>
							{listed && (
								<ul role="listbox" id={`${id}-list`} aria-label={words.table(table) || props.label}>
									{options.map((o, i) => (
										<li key={i} id={`${id}-${i}`} role="option" aria-selected={i === chosen} onClick={o.run}>
											<Name>{o.label}</Name>
											<Name className="small">{o.hint}</Name>
										</li>
									))}
								</ul>
							)}
							{remark !== "" && <p className="dim small">{remark}</p>}
						</div>
					)}
				</div>
			)}
		</Field>
	);
}
