import { type ClipboardEvent, type ReactElement, type ReactNode, useRef, useState } from "react";
import { decodeText } from "../../files/encoding";
import { type Kind, type Option, OptionType } from "../../gen/source_pb";
import { Check } from "../../jobs/fields";
import { word } from "../../text/word";
import { Button, Field, TextField } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { withoutLastNewline } from "./form";
import { useText } from "./text";

type Words = ReturnType<typeof useText>["sources"];

/** A flag's help as a sentence, in which other flags have the names of their fields. */
function sentence(english: string, w: Words): string {
	const help = w.help(english).replace(/--([a-z-]+)/g, (_, name: string) => w.quoted(word(w.options, name)));
	return `${help.charAt(0).toUpperCase()}${help.slice(1)}${help.endsWith(".") ? "" : "."}`;
}

export function OptionField({ option: o, value, set, isWrong }: { option: Option; value: string; set: (value: string) => void; isWrong: boolean }): ReactElement {
	const w = useText().sources;
	const label = word(w.options, o.name);
	const help = sentence(o.help, w);
	if (o.type === OptionType.FLAG) {
		return <Check label={`${label}: ${help}`} checked={value === "true"} set={(on) => set(on ? "true" : "")} />;
	}
	if (o.list || o.type === OptionType.FILE) {
		return (
			<>
				<Field label={label} note={`${help} ${o.type === OptionType.FILE ? w.paste : w.onePerLine}`}>
					{(id, noteId) => (
						<textarea id={id} aria-describedby={noteId} aria-invalid={isWrong} className="input mono" rows={2} spellCheck={false} required={o.required} placeholder={o.default || o.form} value={value} onChange={(e) => set(e.target.value)} />
					)}
				</Field>
				{o.type === OptionType.FILE && <FromFile label={label} set={set} />}
			</>
		);
	}
	if (o.choices.length > 0) {
		const choices = o.choices.map((c): [string, string] => [c, c]);
		return <Select label={label} note={help} value={value || o.default} set={set} options={o.default === "" ? [["", "–"], ...choices] : choices} />;
	}
	return <TextField label={label} note={help} aria-invalid={isWrong} placeholder={o.default} required={o.required && o.default === ""} {...(o.type === OptionType.NUMBER && { type: "number", min: 0, max: 65_535 })} {...{ value, set }} />;
}

/** A password field takes one line. More lines, pasted or from a file, are kept whole and only counted. */
export function SecretField({ kind, stored, isWrong, value, set }: { kind: Kind; stored: boolean; isWrong: boolean; value: string; set: (value: string) => void }): ReactElement {
	const t = useText();
	const w = t.sources;
	const note = `${kind.name === "snmp" ? w.snmpSecret : sentence(kind.secret, w)} ${stored ? w.secretKept : w.secretSealed}`;
	const lines = value.split("\n").length;
	const paste = (e: ClipboardEvent): void => {
		const text = withoutLastNewline(e.clipboardData.getData("text"));
		if (text.includes("\n")) {
			e.preventDefault();
			set(text);
		}
	};
	return (
		<>
			{lines > 1 ? (
				<TextField label={w.secret} readOnly note={note} value={w.lines(lines)} set={set} />
			) : (
				<TextField type="password" autoComplete="new-password" label={w.secret} aria-invalid={isWrong} required={kind.needsSecret && !stored} onPaste={paste} {...{ note, value, set }} />
			)}
			{(kind.many || lines > 1) && (
				<FromFile label={w.secret} set={(text) => set(withoutLastNewline(text))}>
					{lines > 1 && (
						<Button slim look="plain" onClick={() => set("")}>
							{w.discard}
						</Button>
					)}
				</FromFile>
			)}
		</>
	);
}

/** As much as a secret or an option may have. */
const mostBytes = 8 << 10;

/** Fills the field of this label with a file's text. */
function FromFile({ label, set, children }: { label: string; set: (text: string) => void; children?: ReactNode }): ReactElement {
	const w = useText().sources;
	const input = useRef<HTMLInputElement>(null);
	const [refused, setRefused] = useState(false);
	const read = async (file: File | undefined): Promise<void> => {
		const bytes = file && file.size <= mostBytes ? await file.arrayBuffer().catch(() => undefined) : undefined;
		const decoded = bytes && decodeText(new Uint8Array(bytes));
		const text = decoded?.format.encoding === "ISO-8859-1" ? undefined : decoded?.text;
		setRefused(file !== undefined && text === undefined);
		if (text !== undefined) {
			set(text);
		}
	};
	return (
		<div className="bar">
			<input ref={input} type="file" hidden onChange={({ target }) => void read(target.files?.[0]).then(() => (target.value = ""))} />
			<Button slim icon="upload" onClick={() => input.current?.click()}>
				{w.fromFile(label)}
			</Button>
			{children}
			{refused && (
				<span className="small is-bad" role="alert">
					{w.badFile}
				</span>
			)}
		</div>
	);
}
