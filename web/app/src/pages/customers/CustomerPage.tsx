import { type MouseEvent, type ReactElement, useState } from "react";
import { isChecked } from "../../alerts/state";
import { customerName, useCustomerDetails, useCustomers } from "../../api/customers";
import { useAlertsOf, useCoverageOf, useSitesOf } from "../../api/ofCustomer";
import { usePending, useStatus, useTechnicians, useWhoami } from "../../api/queries";
import type { Customer } from "../../gen/customers_pb";
import { belongsTo, setCustomer, shortSite } from "../../lib/customer";
import { manages } from "../../lib/manages";
import { go, href, hrefWith } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { locale } from "../../lib/time";
import { useJobText } from "../../text/jobs";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Facts } from "../../ui/Facts";
import { OffboardDialog } from "../../ui/OffboardDialog";
import { Await, Badge, Button, Card, Name, Note, PageHead } from "../../ui/parts";
import { Tile } from "../../ui/Tile";
import { DueSoon } from "../due/page";
import { Headline } from "../overview/page";
import { Devices } from "./Devices";
import { ChangeAccess, EditDialog } from "./dialogs";
import { usePatches, usePostures } from "./queries";
import { patchTally, postureTally } from "./standing";
import { useText } from "./text";

/** Answers "how are they doing?". */
export function CustomerPage({ customer: c }: { customer: Customer }): ReactElement {
	const t = useText();
	const w = t.customers;
	const who = useWhoami().data;
	const declared = useCustomers().data?.boundaries;
	const status = useStatus();
	const waiting = usePending().data?.filter((claim) => belongsTo(c.code, claim.customer)).length ?? 0;
	const [dialog, setDialog] = useState<"edit" | "offboard">();
	const close = (): void => setDialog(undefined);
	const onboarding = href("customers", c.code, "onboarding");
	// The pages that this one leads to show the same customer.
	const follow = (e: MouseEvent): void => {
		const to = (e.target as Element).closest("a")?.hash;
		if (to && !to.startsWith(href("customers"))) {
			setCustomer(c.code);
		}
	};
	return (
		<>
			<PageHead
				title={<Name className="whole">{customerName(c)}</Name>}
				sub={
					<span className="bar">
						<a href={href("customers")} onClick={() => setCustomer("")}>
							{w.all}
						</a>
						<Badge>{c.code}</Badge>
					</span>
				}
				actions={
					manages(who, c.code) &&
					declared && (
						<>
							<Button look="main" icon="plus" onClick={() => go(onboarding)}>
								{w.addMachines}
							</Button>
							{who?.admin && (
								<>
									<Button onClick={() => setDialog("edit")}>{t.edit.open}</Button>
									<Button look="danger" onClick={() => setDialog("offboard")}>
										{w.offboard}
									</Button>
								</>
							)}
						</>
					)
				}
			/>
			{c.profile?.offboarding ? <Note tone="warn">{w.leaving}</Note> : null}
			{manages(who, c.code) && waiting > 0 && (
				<Note>
					<a href={onboarding}>{w.waiting(waiting)}</a>
				</Note>
			)}
			<div className="customer" onClickCapture={follow}>
				<Await query={status}>{(now) => <Headline status={now} at={status.dataUpdatedAt} customer={c.code} level="h2" />}</Await>
				<Tiles customer={c} />
				<div className="cards top-aligned">
					<div className="stack">
						<Devices customer={c.code} />
						{c.machines > 0 && <Posture customer={c} />}
					</div>
					<div className="stack">
						<DueSoon customer={c.code} />
						<About customer={c} />
						<Report customer={c} />
					</div>
				</div>
			</div>
			{dialog === "offboard" && <OffboardDialog customer={c.code} close={close} />}
			{dialog === "edit" && <EditDialog customer={c} close={close} />}
		</>
	);
}

function Tiles({ customer: c }: { customer: Customer }): ReactElement {
	const t = useText();
	const w = t.customers;
	const alerts = useAlertsOf(c.code);
	const checked = Boolean(useCoverageOf(c.code)?.readable) && isChecked(alerts);
	const patches = usePatches(c);
	const pending = patches.error === undefined ? patches.data : undefined;
	const { behind, unknown } = patchTally(pending?.machines ?? []);
	const unknownPatches = unknown + (pending?.noAccess ?? 0);
	const postures = usePostures(c);
	const { score, unscored } = postureTally((postures.error === undefined && postures.data) || []);
	const offline = c.machines - c.online - c.unknown;
	return (
		<div className="tiles">
			<Tile
				to={href("devices")}
				what={w.machinesUp}
				big={
					<>
						{c.online} <small>{w.of(c.machines)}</small>
					</>
				}
				more={[offline > 0 && `${offline} ${t.state.offline}`, c.unknown > 0 && `${c.unknown} ${t.state.unknown}`].filter(Boolean).join(" · ")}
			/>
			<Tile to={href("alerts")} what={w.alerts} big={alerts.data?.firing || (checked ? 0 : "–")} more={checked ? "" : t.state["not-asked"]} />
			<Tile
				to={href("patches")}
				what={w.needPatches}
				big={behind > 0 || (pending?.machines.length ?? 0) > unknown ? behind : "–"}
				more={pending === undefined ? t.state.unknown : unknownPatches > 0 && w.unknownOn(unknownPatches)}
			/>
			<Tile
				to={hrefWith("reports", { name: "summary", of: `customer:${c.code}`, month: new Date().toISOString().slice(0, 7) })}
				what={w.posture}
				big={
					<>
						{score ?? "–"} <small>{w.of(100)}</small>
					</>
				}
				more={score === undefined ? t.state.unknown : unscored > 0 && w.unknownOn(unscored)}
			/>
		</div>
	);
}

const namedMachines = 3;

function Posture({ customer }: { customer: Customer }): ReactElement {
	const t = useText();
	const names = useJobText().posture.names;
	return (
		<Card title={t.customers.failing}>
			<Answer of={usePostures(customer)} rows={2}>
				{(devices) => {
					const { score, failing } = postureTally(devices);
					const list = failing.map(([check, on]): [string, ReactElement] => [
						word(names, check),
						<span className="bar">
							{on.slice(0, namedMachines).map((d) => (
								<a key={d.node} className="roomy" href={href("devices", d.node)}>
									<Name>{d.device}</Name>
								</a>
							))}
							{on.length > namedMachines && t.edit.more(on.length - namedMachines)}
						</span>,
					]);
					return list.length > 0 ? <Facts list={list} /> : <p className="dim">{score === undefined ? t.customers.noPosture : t.customers.noneFailing}</p>;
				}}
			</Answer>
		</Card>
	);
}

function Report({ customer: c }: { customer: Customer }): ReactElement {
	const w = useText().customers;
	const language = useLanguage();
	const now = new Date();
	const link = (back: number): ReactElement => {
		const first = new Date(Date.UTC(now.getFullYear(), now.getMonth() - back));
		const month = first.toLocaleDateString(locale(language), { month: "long", year: "numeric", timeZone: "UTC" });
		return (
			<a className="btn" href={hrefWith("reports", { name: "summary", of: `customer:${c.code}`, month: first.toISOString().slice(0, 7) })}>
				{back === 0 ? w.soFar(month) : month}
			</a>
		);
	};
	return (
		<Card title={w.report}>
			<div className="bar">
				{link(0)}
				{link(1)}
			</div>
		</Card>
	);
}

function About({ customer: c }: { customer: Customer }): ReactElement {
	const t = useText();
	const w = t.customers;
	const admin = useWhoami().data?.admin;
	const declared = useCustomers().data?.boundaries;
	const sites = useSitesOf(c.code).map((s) => (
		<a key={s.label} className="roomy" href={href("sites", s.label)}>
			<Name>{shortSite(s.name, c.code)}</Name>
		</a>
	));
	const managers = useTechnicians().data?.filter((x) => x.mandates.some((m) => m.customer === c.code));
	const { contact = "", language = "", timezone = "", availabilityTarget = 0 } = c.profile ?? {};
	return (
		<Card title={w.about} actions={admin && declared && <ChangeAccess customer={c.code} />}>
			<Answer of={useCustomerDetails(c.code)}>
				{({ technicians }) => (
					<Facts
						list={[
							[w.sites, sites.length === 0 ? w.noSites : <span className="bar">{sites}</span>],
							[w.technicians, technicians.join(", ") || w.nobody],
							[t.managers.title, managers?.map((x) => x.name).join(", ")],
							[w.contact, contact],
							[w.target, `${String(availabilityTarget || 99.5).replace(".", t.common.decimal)}\u00a0%`],
							[w.language, language === "de" ? "Deutsch" : "English"],
							[w.timezone, timezone],
						]}
					/>
				)}
			</Answer>
		</Card>
	);
}
