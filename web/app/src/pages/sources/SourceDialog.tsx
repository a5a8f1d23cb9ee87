import { type ReactElement, useEffect, useId, useState } from "react";
import { Trial } from "../../agentless/Trial";
import { problemOf } from "../../api/fault";
import { refresh } from "../../api/polled";
import { useSitesOf } from "../../api/ofCustomer";
import { useDevices } from "../../api/queries";
import { customerCode, shortSite, useCustomer } from "../../lib/customer";
import { sourceService } from "../../api/sources";
import { type Kind, TargetForm } from "../../gen/source_pb";
import type { TryResponse } from "../../gen/sources_pb";
import type { SourceStatus } from "../../gen/status_pb";
import { Check } from "../../jobs/fields";
import { useAct } from "../../lib/act";
import { finder } from "../../lib/filter";
import { word } from "../../text/word";
import { CustomerField } from "../../ui/CustomerField";
import { Dialog } from "../../ui/Dialog";
import { Button, Fault, Note, TextField } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { say } from "../../ui/toast";
import { OptionField, SecretField } from "./fields";
import { blank, type Form, formOf, hasSecondLine, intervalsOf, isUsual, requestOf, usualEvery } from "./form";
import { useText } from "./text";

/** The field that an error is about, by its code. */
const fieldOfCode: Record<string, string> = {
	"bad-target": "target",
	"bad-name": "name",
	"name-in-use": "name",
	"exists-already": "name",
	"no-poller": "pollers",
	"bad-poller": "pollers",
	"no-device": "pollers",
	"site-of-other": "site",
	"bad-tag": "tags",
	"secret-missing": "secret",
	"secret-bound": "secret",
};

const reveal = (e: HTMLElement | null): void => e?.scrollIntoView({ block: "nearest" });

/** Adds a source, or edits the stored one. Its fields follow from what the node says of each kind. */
export function SourceDialog(props: { kinds: Kind[]; first: Kind; stored?: SourceStatus; removed: boolean; close: () => void }): ReactElement {
	const t = useText();
	const w = t.sources;
	const id = useId();
	const members = useDevices().data ?? [];
	const customer = useCustomer();
	// The revision that was opened, so that the node refuses to overwrite a colleague's change.
	const [{ source: before, uniqueRevision: revision = 0n } = {}] = useState<Partial<SourceStatus> | undefined>(props.stored);
	const [form, setForm] = useState<Form>(before ? formOf(before, members) : { ...blank, kind: props.first.name, customer });
	const sites = useSitesOf(customerCode(form.customer));
	const [trial, setTrial] = useState<{ of: Form; answer?: TryResponse }>();
	const { busy, error, run, forget } = useAct();
	const kind = props.kinds.find((k) => k.name === form.kind) ?? props.first;
	const set = (change: Partial<Form>): void => {
		setForm({ ...form, ...change });
		forget();
	};
	const said = error === null ? undefined : problemOf(error).said;
	const wrongField = said && word(fieldOfCode, said.code);
	const wrongOption = said?.code === "bad-option" ? said.args[0] : undefined;
	useEffect(() => {
		const wrong = document.getElementById(id)?.querySelector<HTMLElement>("[aria-invalid=true]");
		wrong?.closest("details")?.setAttribute("open", "");
		wrong?.focus({ preventScroll: true });
	}, [id, error]);
	const field = (key: "target" | "name" | "site" | "pollers" | "tags" | "customer") => ({ value: form[key], set: (value: string) => set({ [key]: value }), "aria-invalid": key === wrongField });
	const options = (usual: boolean): ReactElement[] =>
		kind.options
			.filter((o) => isUsual(o, before?.options ?? {}) === usual)
			.map((o) => <OptionField key={o.name} option={o} isWrong={o.name === wrongOption} value={form.options[o.name] ?? ""} set={(value) => set({ options: { ...form.options, [o.name]: value } })} />);

	const test = async (): Promise<void> => {
		setTrial({ of: form });
		setTrial({ of: form, answer: await sourceService.try({ what: { case: "draft", value: requestOf(form, kind, revision) } }) });
	};
	const save = async (): Promise<void> => {
		setTrial(undefined);
		const name = (await sourceService.save(requestOf(form, kind, revision))).source?.name ?? "";
		say(name === form.name.trim() ? w.saved(name) : w.savedAs(name));
		await refresh("agentless");
		props.close();
	};
	// A result says nothing of a form that was changed since, except in its name.
	const shown = trial && JSON.stringify({ ...trial.of, name: "" }) === JSON.stringify({ ...form, name: "" }) ? trial : undefined;
	return (
		<Dialog
			open
			close={props.close}
			title={before ? t.edit.title(before.name) : t.agentless.add}
			footer={
				<>
					<Button className="aside" icon="refresh" disabled={form.target.trim() === ""} aria-disabled={busy} onClick={() => busy || void run(test)}>
						{t.agentless.test}
					</Button>
					<Button onClick={props.close}>{t.common.cancel}</Button>
					<Button look="main" type="submit" form={id} disabled={busy}>
						{t.edit.sign}
					</Button>
				</>
			}
		>
			{props.removed && <Note tone="warn">{w.removedMeanwhile}</Note>}
			<form
				id={id}
				className="stack"
				onInvalid={(e) => (e.target as Element).closest("details")?.setAttribute("open", "")}
				onSubmit={(e) => {
					e.preventDefault();
					void run(save);
				}}
			>
				{!before && (
					<Select
						label={t.agentless.kind}
						note={w.help(kind.help)}
						value={kind.name}
						// A secret is not carried over to another protocol.
						set={(name) => set({ kind: name, options: {}, secret: "", second: "", every: "" })}
						options={props.kinds.map((k) => [k.name, w.kinds[k.name] ?? k.name])}
					/>
				)}
				<div className="field-row">
					<TextField label={kind.target === TargetForm.BROKER ? w.broker : kind.target === TargetForm.REGION ? w.region : t.agentless.target} note={w.example(kind.example)} {...field("target")} required autoFocus />
					{!before && <TextField label={t.common.name} note={t.first.meshNote} {...field("name")} required />}
					<CustomerField {...field("customer")} free />
					<TextField label={t.common.site} note={w.siteNote} list={`${id}-sites`} {...field("site")} />
					<TextField label={w.pollers} note={w.pollersNote} list={`${id}-pollers`} {...field("pollers")} />
				</div>
				<Suggestions id={`${id}-sites`} names={sites.map((s) => shortSite(s.name, form.customer))} typed={form.site} />
				<Suggestions id={`${id}-pollers`} names={members.filter((d) => !d.revoked && d.ownership !== "byod" && d.role !== "client" && (d.os || "linux") === "linux").map((d) => d.name)} typed={form.pollers} />
				{options(true)}
				{kind.secret !== "" && !form.dropSecret && <SecretField kind={kind} stored={before?.secret !== undefined} isWrong={wrongField === "secret"} value={form.secret} set={(secret) => set({ secret })} />}
				{hasSecondLine(kind, form) && <TextField type="password" autoComplete="new-password" label={w.second} note={w.secondNote} value={form.second} set={(second) => set({ second })} />}
				{before?.secret && !kind.needsSecret && <Check label={w.dropSecret} checked={form.dropSecret} set={(dropSecret) => set({ dropSecret })} />}
				{options(false).length > 0 && (
					<details className="fold">
						<summary>{w.moreOptions}</summary>
						<div className="stack">{options(false)}</div>
					</details>
				)}
				<div className="source-terms">
					<TextField label={t.common.tags} {...field("tags")} />
					<Select
						label={w.interval}
						value={form.every || String(usualEvery(kind))}
						set={(every) => set({ every })}
						options={intervalsOf(kind, before?.everyMs ?? 0).map((ms) => [String(ms), t.agentless.every(ms)])}
					/>
				</div>
			</form>
			<div role="status">
				{shown?.answer ? (
					<div key="answer" ref={reveal}>
						<Trial answer={shown.answer} />
					</div>
				) : (
					shown &&
					busy && (
						<div ref={reveal}>
							<Note>{t.agentless.testing}</Note>
						</div>
					)
				)}
			</div>
			{error !== null && (
				<div ref={reveal}>
					<Fault error={error} />
				</div>
			)}
		</Dialog>
	);
}

function Suggestions({ id, names, typed }: { id: string; names: string[]; typed: string }): ReactElement {
	return (
		<datalist id={id}>
			{names
				.filter(finder(typed))
				.slice(0, 50)
				.map((name) => (
					<option key={name} value={name} />
				))}
		</datalist>
	);
}
