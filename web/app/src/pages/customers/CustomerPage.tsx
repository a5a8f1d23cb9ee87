import { type MouseEvent, type ReactElement, useState } from "react";
import { customerName, useCustomerDetails, useCustomers } from "../../api/customers";
import { useRunnable } from "../../api/jobs";
import { useSitesOf } from "../../api/ofCustomer";
import { useStatus, useTechnicians, useWhoami } from "../../api/queries";
import type { Customer } from "../../gen/customers_pb";
import { useTask } from "../../jobs/Act";
import { setCustomer, shortSite } from "../../lib/customer";
import { manages } from "../../lib/manages";
import { months } from "../../lib/months";
import { go, href } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { useJobText } from "../../text/jobs";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Facts } from "../../ui/Facts";
import { OffboardDialog } from "../../ui/OffboardDialog";
import { Await, Badge, Button, Card, Name, Note, PageHead } from "../../ui/parts";
import { BackupsCard, TicketsCard } from "../../work/cards";
import { WorkTiles } from "../../work/Tiles";
import { DueSoon } from "../due/page";
import { Headline } from "../overview/page";
import { Devices } from "./Devices";
import { answerHoursOf, ChangeAccess, EditDialog } from "./dialogs";
import { usePostures } from "./queries";
import { postureTally, standingOf } from "./standing";
import { useText } from "./text";

/** Answers "how are they doing?". */
export function CustomerPage({ customer: c }: { customer: Customer }): ReactElement {
	const t = useText();
	const w = t.customers;
	const who = useWhoami().data;
	const declared = useCustomers().data?.boundaries;
	const status = useStatus();
	const standing = standingOf(c);
	const isCurrent = declared && standing !== "left";
	const scope = { customer: c.code };
	const [jobDialog, openJob] = useTask();
	const mayRun = Boolean(useRunnable()?.size);
	const machines = `customer:${c.code}`;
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
					<>
						{manages(who, c.code) && isCurrent && (
							<Button look="main" icon="plus" onClick={() => go(onboarding)}>
								{w.addMachines}
							</Button>
						)}
						{mayRun && c.machines > 0 && <Button onClick={() => openJob({ selector: [machines], group: machines, form: { kind: "patch" } })}>{w.installUpdates}</Button>}
						{who?.admin && isCurrent && (
							<>
								<Button onClick={() => setDialog("edit")}>{t.edit.open}</Button>
								<Button look="danger" onClick={() => setDialog("offboard")}>
									{w.offboard}
								</Button>
							</>
						)}
					</>
				}
			/>
			{standing === "leaving" && <Note tone="warn">{w.leaving}</Note>}
			{standing === "left" && <Note>{w.left}</Note>}
			<div className="customer" onClickCapture={follow}>
				<Await query={status}>
					{(now) => (
						<Headline status={now} at={status.dataUpdatedAt} customer={c.code} level="h2">
							<WorkTiles scope={scope} />
						</Headline>
					)}
				</Await>
				<div className="cards top-aligned">
					<div className="stack">
						<TicketsCard scope={scope} />
						<Devices customer={c} />
						{c.machines > 0 && <Posture customer={c} />}
					</div>
					<div className="stack">
						<Report customer={c} />
						<BackupsCard scope={scope} />
						<DueSoon customer={c.code} />
						<About customer={c} />
					</div>
				</div>
			</div>
			{jobDialog}
			{dialog === "offboard" && <OffboardDialog customer={c.code} close={close} />}
			{dialog === "edit" && <EditDialog customer={c} close={close} />}
		</>
	);
}

const namedMachines = 3;

function Posture({ customer }: { customer: Customer }): ReactElement {
	const t = useText();
	const names = useJobText().posture.names;
	const postures = usePostures(customer);
	const { score, unscored, failing } = postureTally(postures.data ?? []);
	const verdict = [score !== undefined && t.customers.score(score), unscored > 0 && t.customers.unknownOn(unscored)].filter(Boolean).join(" · ");
	return (
		<Card title={t.customers.failing} actions={<strong>{verdict}</strong>}>
			<Answer of={postures} rows={2}>
				{() => {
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
	const latest = months(new Date(), useLanguage()).slice(0, 2);
	return (
		<Card title={w.report}>
			<div className="bar">
				{latest.map(([month, name], back) => (
					<a key={month} className="btn" href={href("customers", c.code, "report", month)}>
						{back === 0 ? w.soFar(name) : name}
					</a>
				))}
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
	const { contact = "", language = "", timezone = "", availabilityTarget = 0, answerHours, criticalAnswerHours } = c.profile ?? {};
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
							[w.answerTimes, w.hours(...answerHoursOf(answerHours, criticalAnswerHours))],
							[w.language, language === "de" ? "Deutsch" : "English"],
							[w.timezone, timezone],
						]}
					/>
				)}
			</Answer>
		</Card>
	);
}
