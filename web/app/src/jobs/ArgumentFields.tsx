import { type ReactElement, useEffect, useMemo, useState } from "react";
import { useScriptText } from "../api/scripts";
import { argumentsPattern, splitArguments } from "../scripts/arguments";
import { parametersOf, type PowerShellParameter } from "../scripts/powershell";
import { useText } from "../text";
import { useJobText } from "../text/jobs";
import { Fault, Note, TextField } from "../ui/parts";
import { Select } from "../ui/Select";
import type { Props } from "./fields";

/** A field for each parameter of a PowerShell script's param() block, and one for any arguments. */
export function ArgumentFields({ form, set, hasMachines }: Props & { hasMachines: boolean }): ReactElement {
	const w = useJobText();
	// A dialog that opens with its script and machines has nothing else to ask first.
	const [isScriptGiven] = useState(form.library !== undefined && hasMachines);
	const stored = useScriptText(form.library);
	const script = form.library === undefined ? form.script : (stored.data ?? "");
	const parameters = useMemo(() => parametersOf(script), [script]);
	const opaque = parameters.filter((p) => p.kind === "opaque").map((p) => `-${p.name}`);

	// A parameter that was edited out of a typed script takes its value along.
	const named = new Map(Object.entries(form.named));
	const kept = [...named].filter(([name]) => parameters.some((p) => p.name === name));
	const hasLeftovers = form.library === undefined && kept.length < named.size;
	useEffect(() => {
		if (hasLeftovers) {
			set({ named: Object.fromEntries(kept) });
		}
	});

	// The arguments of a job that is changed are all in the one field, and may satisfy a mandatory parameter.
	const hasOthers = splitArguments(form.args).length > 0;
	return (
		<>
			{stored.error !== undefined && stored.data === undefined && <Fault error={stored.error} />}
			{opaque.length < parameters.length && (
				<div className="field-row">
					{parameters
						.filter((p) => p.kind !== "opaque")
						.map((p) => (
							<ParameterField key={p.name} parameter={p} required={p.required && !hasOthers} args={named.get(p.name) ?? []} set={(args) => set({ named: { ...form.named, [p.name]: args } })} />
						))}
				</div>
			)}
			{opaque.length > 0 && <Note>{w.notPassable(opaque.join(", "))}</Note>}
			<TextField label={parameters.length > 0 ? w.moreArgs : w.args} note={w.argsNote} className="mono" pattern={argumentsPattern} title={w.argsUnclosed} autoFocus={isScriptGiven} value={form.args} set={(args) => set({ args })} />
		</>
	);
}

/** args are what the field adds to the job: nothing while it is empty, so that the script's default holds. */
function ParameterField({ parameter: p, required, args, set }: { parameter: PowerShellParameter; required: boolean; args: string[]; set: (args: string[]) => void }): ReactElement {
	const t = useText();
	const w = useJobText();
	const flag = `-${p.name}`;
	const note = [required && w.required, p.help, p.kind === "list" && w.oneText].filter(Boolean).join(" ") || undefined;
	const unset: [string, string] = ["", p.defaultValue === "" ? "–" : w.byDefault(p.defaultValue)];
	const common = { label: p.name, note, required };

	if (p.kind === "switch" || p.kind === "bool") {
		const yes: [string, string] = [p.kind === "switch" ? flag : `${flag}:$true`, t.common.yes];
		const canBeTrueByDefault = p.kind === "bool" || p.defaultValue !== "";
		const no: [string, string][] = canBeTrueByDefault ? [[`${flag}:$false`, t.common.no]] : [];
		return <Select {...common} value={args[0] ?? ""} set={(arg) => set(arg === "" ? [] : [arg])} options={[unset, yes, ...no]} />;
	}

	// A value with a dash would be taken for a parameter's name, unless a colon joins it to its own.
	const argsOf = (value: string): string[] => (/^-\D/.test(value) ? [`${flag}:${value}`] : [flag, value]);
	const field = { ...common, value: args[1] ?? args[0]?.slice(flag.length + 1) ?? "", set: (value: string) => set(value === "" ? [] : argsOf(value)) };
	if (p.choices.length > 0) {
		return <Select {...field} options={[unset, ...[...new Set(p.choices)].filter(Boolean).map((choice): [string, string] => [choice, choice])]} />;
	}
	return <TextField {...field} placeholder={p.defaultValue} type={p.kind === "integer" ? "number" : "text"} />;
}
