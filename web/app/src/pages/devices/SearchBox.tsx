import { useQuery } from "@tanstack/react-query";
import { type KeyboardEvent, type ReactElement, useId, useRef, useState } from "react";
import { flushSync } from "react-dom";
import { api } from "../../api/clients";
import { useNarrow } from "../../lib/narrow";
import { type Completion, completions, isExpression } from "../../search/query";
import { Icon } from "../../ui/Icon";
import { useText } from "./text";

const shown = 8;

/** The search for devices. Fields complete behind a dot: arrows choose, Enter or Tab takes, Escape closes. */
export function SearchBox({ value, set }: { value: string; set: (v: string) => void }): ReactElement {
	const t = useText();
	const isPhone = useNarrow() === "s";
	const id = useId();
	const input = useRef<HTMLInputElement>(null);
	const [caret, setCaret] = useState<number | null>(null);
	const [active, setActive] = useState(0);
	const fields = useQuery({ queryKey: ["fields"], queryFn: async ({ signal }) => (await api.search.fields({}, { signal })).fields });
	const offers = caret === null ? [] : completions(value, caret, fields.data ?? []);
	const chosen = offers[active];
	const top = Math.max(0, active - shown + 1);
	const take = (c: Completion<unknown>): void => {
		flushSync(() => set(c.text));
		input.current?.setSelectionRange(c.caret, c.caret);
		setCaret(null);
	};
	const onKey = (e: KeyboardEvent): void => {
		if (chosen === undefined || e.shiftKey || e.nativeEvent.isComposing) {
			return;
		}
		const act = {
			ArrowDown: () => setActive((active + 1) % offers.length),
			ArrowUp: () => setActive((active + offers.length - 1) % offers.length),
			Enter: () => take(chosen),
			Tab: () => take(chosen),
			Escape: () => setCaret(null),
		}[e.key];
		if (act !== undefined) {
			e.preventDefault();
			act();
		}
	};
	return (
		<div className="search device-search">
			<Icon name="search" />
			<input
				ref={input}
				className={`input ${isExpression(value) ? "mono" : ""}`}
				type="search"
				value={value}
				onChange={(e) => {
					set(e.target.value);
					setCaret(e.target.selectionStart);
					setActive(0);
				}}
				onKeyDown={onKey}
				onBlur={() => setCaret(null)}
				placeholder={isPhone ? t.devices.shortFilter : t.devices.filter}
				aria-label={t.devices.filter}
				aria-autocomplete="list"
				aria-controls={chosen && id}
				aria-activedescendant={chosen && `${id}-${chosen.field.path}`}
				autoCapitalize="off"
				autoComplete="off"
				spellCheck={false}
				data-filter
			/>
			{chosen && (
				<div className="menu completions" onMouseDown={(e) => e.preventDefault()}>
					<ul id={id} role="listbox" aria-label={t.search.fields}>
						{offers.slice(top, top + shown).map((c) => (
							<li key={c.field.path} id={`${id}-${c.field.path}`} role="option" aria-selected={c === chosen} onClick={() => take(c)}>
								<span className="mono">device.{c.field.path}</span>
								<span className="name small" lang="en">
									{c.field.help}
								</span>
							</li>
						))}
					</ul>
					{offers.length > top + shown && <p className="dim small">{t.edit.more(offers.length - top - shown)}</p>}
				</div>
			)}
		</div>
	);
}
