import type { ReactElement } from "react";
import { Check } from "../../alerts/fields";
import { api } from "../../api/clients";
import { useSitesOf } from "../../api/ofCustomer";
import { usePolled } from "../../api/polled";
import { cache, useTechnicians } from "../../api/queries";
import type { Mandate } from "../../gen/local_pb";
import { shortSite } from "../../lib/customer";
import { useSettled } from "../../lib/settled";
import { Await, Fault, Name, Note, TextField } from "../../ui/parts";
import { useText } from "./text";

/** What an admin has typed for one technician. Tags and sites are separated by commas. */
export interface MandateChoice {
	manages: boolean;
	tags: string;
	sites: string;
	/** The mandate that was in force when the admin began to change it. */
	seen?: Mandate | undefined;
}

/** The choices that differ from what is in force, by the technician's name. */
export type MandateChoices = ReadonlyMap<string, MandateChoice>;

const listOf = (text: string): string[] => text.split(",").flatMap((word) => word.trim() || []);

function requestOf(customer: string, technician: string, choice: MandateChoice): Parameters<typeof api.policy.setMandate>[0] {
	return { technician, withdraw: !choice.manages, seen: choice.seen ?? {}, mandate: { customer, tags: listOf(choice.tags), sites: listOf(choice.sites) } };
}

export async function signMandates(customer: string, choices: MandateChoices): Promise<void> {
	for (const [technician, choice] of choices) {
		await api.policy.setMandate(requestOf(customer, technician, choice));
	}
	await cache.invalidateQueries({ queryKey: ["technicians"] });
}

/** One switch for each technician who could manage the customer. */
export function Managers({ customer, choices, set }: { customer: string; choices: MandateChoices; set: (choices: MandateChoices) => void }): ReactElement {
	const t = useText();
	const w = t.managers;
	const sitesText = (names: string[]): string => names.map((name) => shortSite(name, customer)).join(", ");
	const usual = { manages: false, tags: "desk", sites: sitesText(useSitesOf(customer).map((s) => s.name)) || t.onboarding.usualSite };
	return (
		<fieldset className="stack">
			<legend>{w.title}</legend>
			<p className="dim small">{w.what}</p>
			<Await query={useTechnicians()} rows={1}>
				{(all) => {
					const candidates = all.filter((x) => !x.admin && !x.revoked && x.until === 0n);
					if (candidates.length === 0) {
						return <p className="dim">{w.nobody}</p>;
					}
					return candidates.map(({ name, mandates }) => {
						const mandate = mandates.find((m) => m.customer === customer);
						const inForce = mandate ? { manages: true, tags: mandate.tags.join(", "), sites: sitesText(mandate.sites), seen: mandate } : usual;
						const choice = choices.get(name) ?? inForce;
						const choose = (changed: Partial<MandateChoice>): void => {
							const next = new Map(choices).set(name, { ...choice, ...changed });
							if (!mandate && changed.manages === false) {
								next.delete(name);
							}
							set(next);
						};
						return (
							<div key={name} className="stack">
								<Check label={w.switch(name)} on={choice.manages} set={(manages) => choose({ manages })} />
								{choice.manages && (
									<div className="two">
										<TextField label={w.tags} note={w.commas} value={choice.tags} set={(tags) => choose({ tags })} />
										<TextField label={w.sites} note={w.commas} value={choice.sites} set={(sites) => choose({ sites })} />
									</div>
								)}
								{choice.manages && choices.has(name) && <Opens customer={customer} technician={name} choice={choice} />}
							</div>
						);
					});
				}}
			</Await>
		</fieldset>
	);
}

/** What the policy gives to machines with the tags and sites of a mandate. */
function Opens({ customer, technician, choice }: { customer: string; technician: string; choice: MandateChoice }): ReactElement {
	const w = useText().managers;
	const request = requestOf(customer, technician, choice);
	const key = JSON.stringify(request);
	const { data, error } = usePolled(["mandate", key], (call) => api.policy.setMandate({ ...request, dryRun: true }, call), { every: 60_000, enabled: useSettled(key) === key });
	return (
		<div className="stack" aria-live="polite">
			{error !== undefined && <Fault error={error} />}
			{data?.opens.length === 0 && <p className="dim small">{w.opensNothing}</p>}
			{data?.opens.map((line) => (
				<Note key={line} tone="warn">
					<Name className="whole">{line}</Name>
				</Note>
			))}
			{data?.needsGrant && <p className="dim small">{w.needsGrant}</p>}
		</div>
	);
}
