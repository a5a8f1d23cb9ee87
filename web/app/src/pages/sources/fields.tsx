import type { ReactElement } from "react";
import { type Kind, type Option, OptionType } from "../../gen/source_pb";
import { Check } from "../../jobs/fields";
import { Field, TextField } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { useText } from "./text";

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** A flag's help as a sentence. */
const sentence = (help: string): string => `${capital(help)}${help.endsWith(".") ? "" : "."}`;

/** The field of one option. Its label is the name of the flag, which messages and the manual use too. */
export function OptionField({ option: o, value, set }: { option: Option; value: string; set: (value: string) => void }): ReactElement {
	const w = useText().sources;
	const label = capital(o.name);
	const help = sentence(w.help(o.help));
	if (o.type === OptionType.FLAG) {
		return <Check label={`${label}: ${help}`} checked={value === "true"} set={(on) => set(on ? "true" : "")} />;
	}
	if (o.list || o.type === OptionType.FILE) {
		return (
			<Field label={label} note={`${help} ${o.type === OptionType.FILE ? w.paste : w.onePerLine}`}>
				{(id, noteId) => (
					<textarea id={id} aria-describedby={noteId} className="input mono" rows={2} spellCheck={false} required={o.required} placeholder={o.default || o.form} value={value} onChange={(e) => set(e.target.value)} />
				)}
			</Field>
		);
	}
	if (o.choices.length > 0) {
		const choices = o.choices.map((c): [string, string] => [c, c]);
		return <Select label={label} note={help} value={value || o.default} set={set} options={o.default === "" ? [["", "–"], ...choices] : choices} />;
	}
	return <TextField label={label} note={help} placeholder={o.default} required={o.required && o.default === ""} {...(o.type === OptionType.NUMBER && { type: "number", min: 0, max: 65_535 })} {...{ value, set }} />;
}

export function SecretField({ kind, stored, value, set }: { kind: Kind; stored: boolean; value: string; set: (value: string) => void }): ReactElement {
	const w = useText().sources;
	const note = `${kind.name === "snmp" ? w.snmpSecret : sentence(w.help(kind.secret))} ${stored ? w.secretKept : w.secretSealed}`;
	return <TextField type="password" autoComplete="new-password" label={w.secret} required={kind.needsSecret && !stored} {...{ note, value, set }} />;
}
