import { type ReactElement, useMemo, useState } from "react";
import { api } from "../api/clients";
import { refreshCustomers, useCustomerNames } from "../api/customers";
import { cache, useTechnicians, useWhoami } from "../api/queries";
import type { CompareResponse, MatrixResponse } from "../gen/meaning_pb";
import { useAct } from "../lib/act";
import { takesOwn } from "../lib/policytext";
import { type Cell, cellsOf, fieldOf, givenBy, inheritedLevel, othersOf, timeOf } from "../access/cells";
import { Meaning } from "../access/Meaning";
import { useMatrix } from "../access/queries";
import { useText } from "../access/text";
import { Dialog } from "./Dialog";
import { EndedGrants } from "./EndedGrants";
import { Await, Button, Fault, Note, TextField } from "./parts";
import { Select } from "./Select";
import { say } from "./toast";

/** What somebody has chosen for one technician. */
type Choice = Omit<Cell, "others">;

/** The text that the choices make of a revision, and what it changes. */
interface Previewed {
	policy: Uint8Array;
	revision: bigint;
	compared: CompareResponse;
	notes: string[];
}

/** Sets who may work at a customer, or with "" on all machines. With only, it shows one technician. */
export function CustomerAccess({ customer, only, close }: { customer: string; only?: string; close: () => void }): ReactElement {
	const t = useText();
	const who = useWhoami().data;
	const nameOf = useCustomerNames();
	const matrix = useMatrix(customer);
	const [choices, setChoices] = useState<ReadonlyMap<string, Choice>>(new Map());
	const [previewed, setPreviewed] = useState<Previewed>();
	const { busy, error, run, forget } = useAct();

	const preview = async (chosen: ReadonlyMap<string, Choice>): Promise<void> => {
		const changes = [...chosen].map(([technician, c]) => ({
			technician,
			customer,
			level: c.level,
			until: c.level === 0 ? 0n : c.until,
			recorded: c.level > 0 && c.recorded,
			register: c.register,
			registerUntil: c.register === 0 ? 0n : c.registerUntil,
		}));
		const { policy, revision } = await api.meaning.matrix({ changes });
		const { notes } = await api.policy.apply({ policy, ifRevision: revision, dryRun: true }); // also runs the policy's tests
		setPreviewed({ policy, revision, notes, compared: await api.meaning.compare({ policy }) });
	};
	const apply = async ({ policy, revision }: Previewed): Promise<void> => {
		try {
			await api.policy.apply({ policy, ifRevision: revision });
			say(t.access.applied);
			close();
		} finally {
			// After a conflict the choices stay, and the next preview is of the new revision.
			setPreviewed(undefined);
			void cache.invalidateQueries({ queryKey: ["policy"] });
			void refreshCustomers();
		}
	};
	const footer = previewed ? (
		<>
			<Button onClick={() => setPreviewed(undefined)}>{t.matrix.back}</Button>
			<Button look="main" disabled={busy} onClick={() => void run(() => apply(previewed))}>
				{t.access.apply}
			</Button>
		</>
	) : (
		<>
			<Button onClick={close}>{t.common.cancel}</Button>
			{who?.admin && (
				<Button look="main" disabled={busy || choices.size === 0} onClick={() => void run(() => preview(choices))}>
					{t.edit.review}
				</Button>
			)}
		</>
	);
	return (
		<Dialog open close={close} title={customer === "" ? t.matrix.dialogEverywhere : t.matrix.dialog(nameOf(customer))} footer={footer}>
			{error !== null && <Fault error={error} />}
			{previewed ? (
				<>
					{takesOwn(previewed.compared.denied, who) && (
						<Note tone="warn">
							<strong>{t.access.ownTitle}</strong>
							<div>{t.access.own}</div>
						</Note>
					)}
					<Meaning compared={previewed.compared} />
					<EndedGrants notes={previewed.notes} />
				</>
			) : (
				<Await query={matrix}>
					{(m) => (
						<People
							matrix={m}
							customer={customer}
							people={only === undefined ? m.technicians : [only]}
							choices={choices}
							choose={
								who?.admin
									? (name, choice) => {
											forget();
											setChoices(new Map(choices).set(name, choice));
										}
									: undefined
							}
							grant={(name, choice) => {
								const chosen = new Map(choices).set(name, choice);
								setChoices(chosen);
								void run(() => preview(chosen));
							}}
						/>
					)}
				</Await>
			)}
		</Dialog>
	);
}

function People(props: {
	matrix: MatrixResponse;
	customer: string;
	people: string[];
	choices: ReadonlyMap<string, Choice>;
	/** Missing for whoever may only look. */
	choose?: (technician: string, choice: Choice) => void;
	/** Chooses, and goes on to the preview. */
	grant: (technician: string, choice: Choice) => void;
}): ReactElement {
	const t = useText();
	const { matrix, customer, choose } = props;
	const technicians = useTechnicians().data;
	const cellOf = useMemo(() => cellsOf(matrix), [matrix]);
	return (
		<fieldset className="stack people-levels" disabled={choose === undefined}>
			{choose === undefined && <p className="dim">{t.matrix.readOnly}</p>}
			{props.people.map((name) => {
				const [cell, everywhere] = [cellOf(name, customer), cellOf(name, "")];
				const choice = props.choices.get(name) ?? cell;
				const { level, recorded, register } = choice;
				const isAdmin = technicians?.some((x) => x.name === name && x.admin && !x.revoked);
				// One field ends both, but a register with an end of its own keeps it until that field changes.
				const until = level > 0 || register === 0 ? choice.until : choice.registerUntil;
				const registerUntil = register > 0 ? choice.registerUntil : until;
				const set = (changed: Partial<Choice>): void => choose?.(name, { level, recorded, register, until, registerUntil, ...changed });
				const others = othersOf(matrix, cell, everywhere).flatMap((i) => matrix.grants[i] ?? []);
				const inherited = inheritedLevel(matrix, cell, everywhere);
				const levels = [...t.matrix.levels];
				if (inherited > 0) {
					levels[0] = t.matrix.inherited(t.matrix.levels[inherited] ?? "");
				} else if (others.some((g) => g.verbs.length > 0)) {
					levels[0] = t.matrix.onlyOthers;
				}
				// A grant on all machines does not include adopted hosts, and one on the customer does.
				const closed = inherited > 1 && level < inherited ? matrix.closedHosts.find((c) => c.technician === name)?.hosts : undefined;
				return (
					<div key={name} className="stack">
						<div className="person-level">
							<Select
								label={name}
								note={t.matrix.meanings[level] || undefined}
								value={String(level)}
								set={(value) => set({ level: Number(value) })}
								options={levels.map((label, i) => [String(i), label])}
							/>
							{(!isAdmin || cell.register > 0) && (
								<Select
									label={t.matrix.register(name)}
									note={registerUntil === until ? undefined : t.matrix.ownEnd}
									value={String(register)}
									set={(value) => set({ register: Number(value) })}
									options={t.matrix.registers.map((label, i) => [String(i), label])}
								/>
							)}
							{level + register > 0 && (
								<TextField type="datetime-local" label={t.matrix.ends} value={fieldOf(until)} set={(value) => set({ until: timeOf(value), registerUntil: timeOf(value) })} />
							)}
						</div>
						{level > 0 && (
							<label className="check">
								<input type="checkbox" checked={recorded} onChange={(e) => set({ recorded: e.target.checked })} />
								{t.matrix.record(name)}
							</label>
						)}
						{isAdmin && <p className="small dim">{t.matrix.adminRegister(name)}</p>}
						{customer !== "" && everywhere.level > 0 && <p className="small dim">{t.matrix.alsoEverywhere(t.matrix.levels[everywhere.level] ?? "")}</p>}
						{customer !== "" && everywhere.register > 0 && <p className="small dim">{t.matrix.alsoRegister[everywhere.register]}</p>}
						{closed && (
							<Note tone="warn">
								<p>
									<bdi>{t.matrix.closedHosts(name, closed.join(", "))}</bdi>
								</p>
								{choose && (
									<Button slim onClick={() => props.grant(name, { ...choice, level: inherited, until: inherited === everywhere.level ? everywhere.until : 0n })}>
										{t.matrix.openHosts(name)}
									</Button>
								)}
							</Note>
						)}
						{others.map((g) => (
							<p key={`${g.line} ${g.text}`} className="small dim">
								{t.matrix.alsoGives(g.line, givenBy([g], t.matrix.everyVerb))} <code>{g.text}</code>
							</p>
						))}
					</div>
				);
			})}
		</fieldset>
	);
}
