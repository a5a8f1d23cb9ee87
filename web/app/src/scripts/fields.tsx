import type { ReactElement } from "react";
import { useScripts } from "../api/scripts";
import type { LibraryScript } from "../gen/script_pb";
import { useJobText } from "../text/jobs";
import { Name, Note, TextField, Time } from "../ui/parts";
import { SecretText } from "../ui/SecretText";
import { Select } from "../ui/Select";
import { System } from "./System";

/** A choice between a script that is typed and those of the library. It keeps the version that was chosen. */
export function LibraryChoice({ chosen, choose }: { chosen: LibraryScript | undefined; choose: (script: LibraryScript | undefined) => void }): ReactElement {
	const w = useJobText().library;
	const { data, error } = useScripts();
	const listed = data?.scripts.filter((s) => s.problem === "") ?? [];
	const all = chosen === undefined || listed.some((s) => s.name === chosen.name) ? listed : [chosen, ...listed];
	return (
		<Select
			label={w.choose}
			note={chosen?.description || (data?.warning || error !== undefined ? w.outage : undefined)}
			value={chosen?.name ?? ""}
			set={(name) => choose(all.find((s) => s.name === name))}
			options={[["", w.typed], ...all.map((s): [string, string] => [s.name, s.name])]}
		/>
	);
}

/** A field for each parameter that a script declares. */
export function ParameterFields(props: { script: LibraryScript; values: Record<string, string>; set: (values: Record<string, string>) => void }): ReactElement {
	const w = useJobText().library;
	const values = new Map(Object.entries(props.values));
	return (
		<div className="field-row">
			{props.script.parameters.map((p) => {
				const field = {
					label: p.name,
					note: [p.description, p.secret && w.sealed].filter(Boolean).join(" ") || undefined,
					set: (value: string) => props.set({ ...props.values, [p.name]: value }),
				};
				const choices = p.defaultValue === "" ? ["", ...p.choices] : p.choices;
				const Input = p.secret ? SecretText : TextField;
				return p.choices.length > 0 ? (
					<Select key={p.name} {...field} value={values.get(p.name) ?? p.defaultValue} options={choices.map((c) => [c, c || "–"])} />
				) : (
					<Input key={p.name} {...field} value={values.get(p.name) ?? ""} placeholder={p.defaultValue || undefined} required={p.required} />
				);
			})}
		</div>
	);
}

/** Who wrote what is about to be signed. foreign: neither the reader nor an admin. */
export function Origin({ script, foreign }: { script: LibraryScript; foreign: boolean }): ReactElement {
	const w = useJobText().library;
	return (
		<Note tone={foreign ? "warn" : undefined}>
			<strong>
				<Name>{script.name}</Name>
			</strong>{" "}
			<System script={script} />
			<div>
				{script.starter ? w.builtIn : w.writtenBy(String(script.version), script.author)}
				{!script.starter && (
					<>
						{" · "}
						<Time ms={Number(script.time)} />
					</>
				)}
			</div>
			{foreign && <div>{w.foreign}</div>}
		</Note>
	);
}
