import { type ReactElement, useId, useState } from "react";
import { Field, TextField } from "../ui/parts";
import { Select } from "../ui/Select";
import { changed, type Fields, valuesOf } from "./file";
import { useText } from "./text";
import "./forms.css";

/** The keys of an item as a form has them. */
export interface Draft {
	before: Fields;
	get: (key: string) => string;
	set: (fields: Fields) => void;
	/** The props of a field for one key. */
	of: (key: string) => { value: string; set: (value: string) => void };
	changes: () => Fields;
}

export function useDraft(stored: Fields = {}, preset: Fields = {}): Draft {
	const [before] = useState(stored);
	const [fields, setFields] = useState({ ...before, ...preset });
	const get = (key: string): string => fields[key] ?? "";
	const set = (more: Fields): void => setFields((now) => ({ ...now, ...more }));
	return { before, get, set, of: (key) => ({ value: get(key), set: (value) => set({ [key]: value }) }), changes: () => changed(before, fields) };
}

export function Check({ label, on, set }: { label: string; on: boolean; set: (on: boolean) => void }): ReactElement {
	return (
		<label className="check">
			<input type="checkbox" checked={on} onChange={(e) => set(e.target.checked)} />
			<bdi>{label}</bdi>
		</label>
	);
}

/** Chooses any number of values. One that is chosen and not among the options is kept. */
export function Several(props: { label: string; note?: string; value: string; set: (list: string) => void; options: [string, string][] }): ReactElement {
	const id = useId();
	const chosen = valuesOf(props.value);
	const [others] = useState(chosen.filter((v) => !props.options.some(([known]) => known === v)));
	const options = new Map([...others.map((v): [string, string] => [v, v]), ...props.options]);
	return (
		<div className="field" role="group" aria-labelledby={id}>
			<span id={id} className="label">
				{props.label}
			</span>
			<div className="several">
				{[...options].map(([value, label]) => (
					<Check key={value} label={label} on={chosen.includes(value)} set={(on) => props.set((on ? [...chosen, value] : chosen.filter((v) => v !== value)).join("\n"))} />
				))}
			</div>
			{props.note !== undefined && <span className="note">{props.note}</span>}
		</div>
	);
}

/** A list that is typed with commas. */
export function ListField(props: { label: string; note: string; value: string; set: (list: string) => void; required?: boolean }): ReactElement {
	const [text, setText] = useState(valuesOf(props.value).join(", "));
	const set = (typed: string): void => {
		setText(typed);
		props.set(typed.split(",").map((v) => v.trim()).filter(Boolean).join("\n"));
	};
	return <TextField {...props} value={text} set={set} />;
}

/** A choice that keeps a value of the file's which it does not offer. */
export function Choice(props: { label: string; value: string; set: (value: string) => void; options: Record<string, string> }): ReactElement {
	const [first] = useState(props.value);
	return <Select {...props} options={Object.entries(Object.hasOwn(props.options, first) ? props.options : { ...props.options, [first]: valuesOf(first).join(", ") })} />;
}

export const ownZone = (): string => Intl.DateTimeFormat().resolvedOptions().timeZone;

export function ZoneField({ value, set }: { value: string; set: (zone: string) => void }): ReactElement {
	const zones = new Set([value, "UTC", ...Intl.supportedValuesOf("timeZone")]);
	return <Select label={useText().told.zone} value={value} set={set} options={[...zones].map((z) => [z, z])} />;
}

/** A secret that stays as it is stored unless another is typed. An optional one can be removed. */
export function SecretField(props: { label: string; note?: string; draft: Draft; name: string; optional?: boolean }): ReactElement {
	const w = useText().told;
	const { draft, name, label, optional } = props;
	const [stored, value] = [draft.before[name] ?? "", draft.get(name)];
	if (!stored.includes("<hidden")) {
		return <TextField label={label} note={props.note} {...draft.of(name)} type={/password|secret|token$/.test(name) ? "password" : "text"} required={!optional} />;
	}
	return (
		<>
			<TextField label={label} note={w.kept} type="password" placeholder={stored.replace(/<hidden.*>/, "••••••")} value={value === stored ? "" : value} set={(typed) => draft.set({ [name]: typed || stored })} />
			{optional && <Check label={w.forget} on={value === ""} set={(on) => draft.set({ [name]: on ? "" : stored })} />}
		</>
	);
}

const ofLogin = {
	none: [],
	password: ["smtp.username", "smtp.password"],
	oauth2: ["smtp.username", "smtp.oauth2.token_url", "smtp.oauth2.client_id", "smtp.oauth2.client_secret", "smtp.oauth2.scopes"],
};

/** The mail server, in a draft of the file's other keys. */
export function MailServer({ draft, required }: { draft: Draft; required?: boolean }): ReactElement {
	const w = useText().told;
	const [login, setLogin] = useState<keyof typeof ofLogin>(draft.get("smtp.oauth2.client_id") ? "oauth2" : draft.get("smtp.password") ? "password" : "none");
	const choose = (to: string): void => {
		const kept: string[] = ofLogin[to as typeof login];
		setLogin(to as typeof login);
		draft.set(Object.fromEntries([...ofLogin.password, ...ofLogin.oauth2].map((key) => [key, kept.includes(key) ? (draft.before[key] ?? "") : ""])));
	};
	return (
		<>
			<TextField label={w.server} note={w.serverNote} {...draft.of("smtp.server")} required={required} />
			<TextField label={w.sender} {...draft.of("smtp.from")} required={required} />
			<Select label={w.login} value={login} set={choose} options={Object.entries(w.logins)} />
			{login !== "none" && <TextField label={w.username} {...draft.of("smtp.username")} required={login === "password"} />}
			{login === "password" && <SecretField label={w.password} draft={draft} name="smtp.password" />}
			{login === "oauth2" && (
				<>
					<TextField label={w.tokenUrl} {...draft.of("smtp.oauth2.token_url")} required />
					<TextField label={w.clientId} {...draft.of("smtp.oauth2.client_id")} required />
					<SecretField label={w.clientSecret} draft={draft} name="smtp.oauth2.client_secret" />
				</>
			)}
			{!required && (
				<>
					<TextField label={w.replyTo} note={w.replyToNote} {...draft.of("smtp.reply_to")} />
					<Field label={w.footer}>{(id) => <textarea id={id} className="input" rows={2} value={draft.get("smtp.footer")} onChange={(e) => draft.set({ "smtp.footer": e.target.value })} />}</Field>
					<Choice label={w.tls} {...draft.of("smtp.tls")} options={w.tlsModes} />
					<Field label={w.ca}>{(id) => <textarea id={id} className="input mono" rows={2} value={draft.get("smtp.ca")} onChange={(e) => draft.set({ "smtp.ca": e.target.value })} />}</Field>
				</>
			)}
		</>
	);
}
