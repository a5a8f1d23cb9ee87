import type { ReactElement } from "react";
import type { CompareResponse, HandedKeys, RightChange } from "../gen/meaning_pb";
import { type Language, useLanguage } from "../lib/settings";
import { whenMs } from "../lib/time";
import { userWords, verbWord } from "../text/rights";
import { Note } from "../ui/parts";
import { type Text, useText } from "./text";

/** Whose keys a change hands to whom. */
export function KeyWarnings({ keys }: { keys: HandedKeys[] }): ReactElement[] {
	const t = useText();
	return keys.map((k) => (
		<Note key={k.machine} tone="warn">
			{t.access.handsOver(k.who.join(", "), k.machine, k.holders.join(", "), k.controller)}
		</Note>
	));
}

/** What a policy would change in what is allowed, in words. */
export function Meaning({ compared: c }: { compared: CompareResponse }): ReactElement {
	const t = useText();
	const language = useLanguage();
	if (c.allowed.length === 0 && c.denied.length === 0) {
		return <Note tone="ok">{c.sameText ? t.access.same : t.access.sameMeaning}</Note>;
	}
	return (
		<div className="stack meaning">
			<KeyWarnings keys={c.keys} />
			{c.allowed.length > 0 && (
				<>
					<h3>{t.access.newly}</h3>
					<ul>
						{c.allowed.map((r) => (
							<Right key={words(r, t, language)} right={r} plus />
						))}
					</ul>
				</>
			)}
			{c.denied.length > 0 && (
				<>
					<h3>{t.access.noLonger}</h3>
					<ul>
						{c.denied.map((r) => (
							<Right key={words(r, t, language)} right={r} />
						))}
					</ul>
				</>
			)}
		</div>
	);
}

function Right({ right: r, plus }: { right: RightChange; plus?: boolean }): ReactElement {
	const t = useText();
	const language = useLanguage();
	return (
		<li className={plus ? "plus" : "minus"}>
			<span aria-hidden="true">{plus ? "+" : "−"}</span>
			<bdi>{words(r, t, language)}</bdi>
		</li>
	);
}

function words(r: RightChange, t: Text, language: Language): string {
	const some = (names: string[]): string =>
		names.length > 6 ? `${names.slice(0, 5).join(", ")} +${names.length - 5}` : names.join(", ");
	const what = [...r.verbs.map((v) => verbWord(v, t)), ...r.ip].join(", ");
	const users = userWords(r.users, r.except, t);
	const as = users === "" ? "" : ` ${t.access.asUser} ${users}`;
	const from = r.from === 0n ? "" : ` ${t.matrix.from(whenMs(Number(r.from), language))}`;
	const until = r.until === 0n ? "" : ` ${t.matrix.until(whenMs(Number(r.until), language))}`;
	return `${some(r.who)}: ${what}${as} ${t.access.on} ${some(r.on)}${from}${until}${r.later ? ` (${t.access.later})` : ""}`;
}
