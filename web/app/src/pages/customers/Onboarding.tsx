import { type ReactElement, type ReactNode, useId, useState } from "react";
import { WhoIsTold } from "../../alerts/WhoIsTold";
import { customerName, useCustomerDetails } from "../../api/customers";
import { useListedOf, useSitesOf } from "../../api/ofCustomer";
import { useWhoami } from "../../api/queries";
import type { Customer } from "../../gen/customers_pb";
import { shortSite } from "../../lib/customer";
import { manages } from "../../lib/manages";
import { href } from "../../lib/router";
import { stateWord, toneOf } from "../../lib/state";
import { Answer } from "../../ui/Answer";
import { InstallerLink } from "../../ui/InstallerLink";
import { Card, Dot, Empty, Name, PageHead, TextField } from "../../ui/parts";
import { Pending } from "../invites/page";
import { ChangeAccess } from "./dialogs";
import { useText } from "./text";

const newest = 5;

/** What a link is for. All but "mixed" are also the tag that its machines get. */
const purposes = ["desk", "server", "mixed"] as const;

/** Leads from a new customer to their first machine, and later to further ones. Its steps can be taken in any order. */
export function Onboarding({ customer: c }: { customer: Customer }): ReactElement {
	const t = useText();
	const w = t.onboarding;
	const list = useId();
	const who = useWhoami().data;
	const mandate = who?.mandates.find((m) => m.customer === c.code);
	const known = useSitesOf(c.code).map((s) => s.name);
	const sites = (mandate?.sites ?? known).map((name) => shortSite(name, c.code));
	const [typed, setSite] = useState<string>();
	const site = typed ?? sites[0] ?? (mandate ? "" : w.usualSite);
	const [purpose, setPurpose] = useState<(typeof purposes)[number]>("mixed");
	const offered = purposes.filter((p) => p === "mixed" || mandate === undefined || mandate.tags.includes(p));
	const details = useCustomerDetails(c.code);
	const machines = useListedOf(c.code).filter((d) => !d.revoked && !d.agentless);
	if (!manages(who, c.code)) {
		return <Empty icon="customers" title={w.adminsOnly} action={<a href={href("customers", c.code)}>{w.done}</a>} />;
	}
	return (
		<div className="onboarding">
			<PageHead title={<Name className="whole">{w.title(customerName(c))}</Name>} sub={w.sub} />
			<Step n={1} title={t.common.site}>
				<TextField label={w.site} note={w.siteNote} list={list} value={site} set={setSite} />
				<datalist id={list}>
					{sites.map((name) => (
						<option key={name} value={name} />
					))}
				</datalist>
			</Step>
			<Step n={2} title={w.link}>
				<fieldset hidden={offered.length === 1}>
					<legend>{w.purpose}</legend>
					<div className="radio-row">
						{offered.map((p) => (
							<label key={p}>
								<input type="radio" name="purpose" value={p} checked={purpose === p} onChange={() => setPurpose(p)} />
								{w.purposes[p]}
							</label>
						))}
					</div>
				</fieldset>
				<p className="dim small">{w.purposeNotes[purpose]}</p>
				<InstallerLink customer={c.code} site={site} tags={purpose === "mixed" ? [] : [purpose]} />
			</Step>
			<Step n={3} title={t.customers.technicians}>
				<Answer of={details} rows={1}>
					{({ technicians }) => <Name className="whole">{technicians.join(", ") || t.customers.nobody}</Name>}
				</Answer>
				{who?.admin && (
					<div>
						<ChangeAccess customer={c.code} />
					</div>
				)}
			</Step>
			<Step n={4} title={w.told}>
				<WhoIsTold customer={c.code} />
			</Step>
			<Step n={5} title={w.machines}>
				{machines.length === 0 && <p className="dim">{w.noMachine}</p>}
				<ul className="stack">
					{machines
						.sort((a, b) => Number(b.joined - a.joined))
						.slice(0, newest)
						.map((d) => (
							<li key={d.id} className="with-dot">
								<Dot tone={toneOf(d)} label={stateWord(d, t)} />
								<a href={href("devices", d.id)}>
									<Name>{d.name}</Name>
								</a>
								<Name className="dim">{shortSite(d.site, c.code)}</Name>
							</li>
						))}
					{machines.length > newest && <li className="dim">{t.edit.more(machines.length - newest)}</li>}
				</ul>
			</Step>
			<Pending customer={c.code} />
			<div>
				<a className="btn" href={href("customers", c.code)}>
					{w.done}
				</a>
			</div>
		</div>
	);
}

function Step({ n, title, children }: { n: number; title: string; children: ReactNode }): ReactElement {
	return (
		<Card title={`${n}. ${title}`}>
			<div className="stack">{children}</div>
		</Card>
	);
}
