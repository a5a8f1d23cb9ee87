import { Tabs } from "radix-ui";
import { type ReactElement, type ReactNode, useMemo, useState } from "react";
import { useCustomerLine, useCustomerNames } from "../../api/customers";
import { useIsTechnician } from "../../api/fleet";
import { useRunnable } from "../../api/jobs";
import { patches } from "../../api/patches";
import { usePolled } from "../../api/polled";
import { useDevices } from "../../api/queries";
import type { Result } from "../../gen/device_pb";
import type { MachinePatches, Patch, PendingPatches } from "../../gen/patch_pb";
import { useTask } from "../../jobs/Act";
import type { Task } from "../../jobs/JobDialog";
import { Caveats, StateBadge, Warning } from "../../jobs/parts";
import { stateWord, titleOf } from "../../jobs/state";
import { useAct } from "../../lib/act";
import { distinctCustomers, useCustomer, useCustomerSelector } from "../../lib/customer";
import { download } from "../../lib/download";
import { Haystack } from "../../lib/filter";
import { useNarrow } from "../../lib/narrow";
import { useTitle } from "../../lib/page";
import { changeQuery, go, href, useRoute } from "../../lib/router";
import { useText } from "../../text";
import { useSentences } from "../../text/sentences";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Chip } from "../../ui/Chip";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { Badge, Button, Card, Empty, Fault, Name, Note, PageHead, Search, Time } from "../../ui/parts";
import { TabList } from "../../ui/TabList";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { useWorkText } from "../../work/text";
import { groupOf } from "./group";
import { page } from "./page";
import { useJobText } from "./text";

const tabs = ["machines", "updates", "history"] as const;

export default function Patches({ args }: { args: string[] }): ReactElement {
	const title = useTitle(page);
	const w = useJobText();
	const customer = useCustomer();
	const tab = tabs.find((name) => name === args[0]) ?? "machines";
	if (!useIsTechnician()) {
		return <Empty icon={page.icon} title={w.techniciansOnly} />;
	}
	return (
		<div className={`page ${tab === "history" ? "" : "tall"}`}>
			<PageHead title={title} sub={w.patches.sub} />
			<Caveats />
			<Tabs.Root value={tab} onValueChange={(v) => go(href("patches", v))} className="stack grow-col">
				<TabList label={title} selected={tab}>
					{tabs.map((name) => (
						<Tabs.Trigger key={name} value={name}>
							{w.patches.tabs[name]}
						</Tabs.Trigger>
					))}
				</TabList>
				<Tabs.Content value={tab} className="stack grow-col">
					{tab === "history" ? <History /> : <Pending key={customer} updates={tab === "updates"} />}
				</Tabs.Content>
			</Tabs.Root>
		</div>
	);
}

const mayMissSecurity = (m: MachinePatches): boolean => m.security + m.heldSecurity.length > 0 || m.securityUnknown || m.unknown !== "";

function Pending({ updates }: { updates: boolean }): ReactElement {
	const w = useJobText().patches;
	const selector = useCustomerSelector();
	const got = usePolled(["patches", updates, selector], (call) => patches.pending({ updates, selector }, call), { every: updates ? 60_000 : 15_000 });
	const securityOnly = useRoute().query.get("view") === "security" && !updates;
	const machines = useMemo(() => got.data?.machines.filter((m) => !securityOnly || mayMissSecurity(m)) ?? [], [got.data, securityOnly]);
	return (
		<Answer of={got}>
			{(pending) => (
				<>
					{pending.noAccess > 0 && <Note>{w.noAccess(pending.noAccess)}</Note>}
					{updates ? <ByUpdate pending={pending} /> : <ByMachine machines={machines} securityOnly={securityOnly} />}
				</>
			)}
		</Answer>
	);
}

/** What both tables have of a row. customers are labels. */
interface Row {
	id: string;
	name: string;
	customers: string[];
}

type MachineRow = MachinePatches & Row;

function ByMachine({ machines, securityOnly }: { machines: MachinePatches[]; securityOnly: boolean }): ReactElement {
	const { missingUpdates } = useWorkText().work;
	const t = useText();
	const w = useJobText().patches;
	const said = useSentences();
	const rows = useMemo(() => machines.map((m) => ({ ...m, id: m.record?.id ?? "", name: m.record?.name ?? "", customers: distinctCustomers([m.record?.customer ?? ""]) })), [machines]);
	const count = (m: MachineRow, n: number, look = ""): ReactNode => (m.unknown === "" ? <span className={n > 0 ? look : "dim"}>{n}</span> : "?");
	const security = (m: MachineRow): ReactNode => (m.securityUnknown && m.security === 0 ? "?" : count(m, m.security, "attention warn"));
	const columns: Column<MachineRow>[] = useMemo(
		() => [
			{ id: "security", header: w.security, value: (m) => m.security * 1e6 + m.pending, right: true, cell: security },
			{ id: "pending", header: t.common.all, value: (m) => m.pending, right: true, cell: (m) => count(m, m.pending) },
			{
				id: "notes",
				header: t.audit.detail,
				hide: "s",
				cell: (m) => (
					<span className="tags">
						{m.rebootRequired && <Badge tone="warn">{w.rebootRequired}</Badge>}
						{m.stale && <Badge tone="warn">{w.stale}</Badge>}
						{m.oldKernels > 0 && <Badge tone="warn">{w.oldKernels(m.oldKernels)}</Badge>}
						{m.securityReason !== "" && <Name>{`${t.state.unknown}: ${said(m.securityReason)}`}</Name>}
						{m.unknown !== "" && <Name>{`${t.state.unknown}: ${said(m.unknown)}`}</Name>}
					</span>
				),
			},
			{ id: "os", header: t.common.system, value: (m) => m.os, hide: "m", cell: (m) => <Name>{m.os || "–"}</Name> },
			{ id: "lists", header: w.lists, value: (m) => Number(m.listsTime), hide: "m", cell: (m) => <Time ms={Number(m.listsTime)} /> },
		],
		[t, w],
	);
	return (
		<Choice
			rows={rows}
			columns={columns}
			sorted="security"
			chip={securityOnly && <Chip label={missingUpdates} clear={() => changeQuery({ view: undefined })} />}
			label={w.tabs.machines}
			link={(m) => href("devices", m.id, "inventory")}
			words={(m) => [m.name, m.os, m.record?.site, m.record?.tags].join("\n")}
			due={(m) => m.pending > 0 || m.oldKernels > 0}
			task={(chosen) => ({ selector: chosen.map((m) => m.id), form: { kind: "patch", securityOnly } })}
			empty={<Empty icon={page.icon} title={securityOnly ? w.noSecurityUpdates : w.noMachines} />}
		/>
	);
}

type UpdateRow = Patch & Row & { rank: number };

function ByUpdate({ pending }: { pending: PendingPatches }): ReactElement {
	const t = useText();
	const w = useJobText().patches;
	const rows = useMemo(() => {
		const labelByName = new Map(pending.machines.map((m) => [m.record?.name, m.record?.customer]));
		const customersOf = (u: Patch): string[] => distinctCustomers(u.devices.map((name) => labelByName.get(name) ?? ""));
		return pending.updates.map((u, i) => ({ ...u, id: `${u.name} ${u.available}`, rank: -i, customers: customersOf(u) }));
	}, [pending]);
	const doubtful = pending.machines.filter((m) => m.unknown !== "" || m.stale || m.securityUnknown || m.unlisted > 0).length;
	const columns: Column<UpdateRow>[] = useMemo(
		() => [
			{ id: "kind", header: t.inventory.type, value: (u) => u.rank, cell: (u) => (u.security ? <Badge tone="warn">{w.security}</Badge> : "–") },
			{ id: "urgency", header: w.urgency, hide: "s", cell: (u) => <Name>{word(w.urgencies, u.urgency) || "–"}</Name> },
			{ id: "version", header: t.overview.version, hide: "m", cell: (u) => <Name>{`${u.installed.join(", ")} → ${u.available}`}</Name> },
			{ id: "count", header: t.offer.where, value: (u) => u.devices.length, right: true, cell: (u) => u.devices.length },
			{ id: "names", header: w.where, hide: "m", cell: (u) => <Name>{u.devices.slice(0, 30).join(", ") + (u.devices.length > 30 ? ", …" : "")}</Name> },
		],
		[t, w],
	);
	return (
		<>
			{doubtful > 0 && <Note tone="warn">{w.doubtful(doubtful)}</Note>}
			<Choice
				rows={rows}
				columns={columns}
				sorted="kind"
				label={w.tabs.updates}
				words={(u) => [u.name, u.available, word(w.urgencies, u.urgency), u.security && w.security, u.devices].join("\n")}
				due={() => true}
				task={(chosen) => ({
					selector: [...new Set(chosen.flatMap((u) => u.devices))],
					form: { kind: "patch", names: [...new Set(chosen.map((u) => u.name))].join(" ") },
				})}
				empty={<Empty icon={page.icon} title={doubtful > 0 || pending.machines.length === 0 ? w.noneKnown : w.none} />}
			/>
		</>
	);
}

/** A table in which to select, and then to install. Without a selection, that is all rows that match the filter and are due. */
function Choice<T extends Row>(props: {
	rows: T[];
	columns: Column<T>[];
	sorted: string;
	label: string;
	link?: (row: T) => string;
	words: (row: T) => string;
	due: (row: T) => boolean;
	task: (chosen: T[]) => Task;
	empty: ReactNode;
	chip?: ReactNode;
}): ReactElement {
	const t = useText();
	const w = useJobText().patches;
	const [filter, setFilter] = useState("");
	const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
	const [dialog, open] = useTask();
	const nameOf = useCustomerNames();
	const customerLine = useCustomerLine();
	const code = useCustomer();
	const members = useDevices().data;
	const hasCustomers = code === "" && props.rows.some((r) => r.customers.length > 0);
	const words = useMemo(() => new Haystack<T>((r) => [props.words(r), ...r.customers, ...r.customers.map(nameOf)].join("\n")), [t, nameOf]);
	const keep = useMemo(() => words.matcher(filter), [words, filter]);
	const chosen = props.rows.filter((r) => ids.has(r.id));
	const wanted = chosen.length > 0 ? chosen : props.rows.filter((r) => keep(r) && props.due(r));
	const install = (): void => {
		const task = props.task(wanted);
		if (chosen.length > 0) {
			open(task);
			return;
		}

		// Without a filter, today's packages are no limit for a later run.
		const names = filter.trim() === "" ? "" : (task.form.names ?? "");
		const group = names === "" ? groupOf(filter, code, members ?? [], nameOf) : undefined;
		if (wanted.length === 0) {
			open({ group, form: { ...task.form, when: "repeat" } });
			return;
		}
		open({ selector: task.selector, group, form: { ...task.form, names } });
	};
	const columns = useMemo((): Column<T>[] => {
		const toggle = (id: string): void => setIds(new Set(ids.has(id) ? [...ids].filter((other) => other !== id) : [...ids, id]));
		const cell = (r: T): ReactNode => (
			<span className="with-dot">
				<input type="checkbox" className="choose" aria-label={t.edit.select(r.name)} checked={ids.has(r.id)} onChange={() => toggle(r.id)} />
				{props.link ? (
					<a className="name" href={props.link(r)}>
						<Name>{r.name}</Name>
					</a>
				) : (
					<Name>{r.name}</Name>
				)}
			</span>
		);
		const customer: Column<T> = {
			id: "customer",
			header: t.customers.one,
			value: (r) => customerLine(r.customers).toLowerCase(),
			cell: (r) => <Name>{customerLine(r.customers) || "–"}</Name>,
		};
		return [{ id: "name", header: t.common.name, value: (r) => r.name, cell }, ...(hasCustomers ? [customer] : []), ...props.columns];
	}, [t, ids, props.columns, hasCustomers, customerLine]);
	return (
		<>
			<div className="bar">
				<Search value={filter} set={setFilter} label={w.filter} />
				{props.chip}
				{chosen.length > 0 && (
					<Button look="plain" onClick={() => setIds(new Set())}>
						{t.edit.none}
					</Button>
				)}
				<Button look="main" icon={page.icon} disabled={useRunnable()?.size === 0} onClick={install}>
					{chosen.length > 0 ? w.installChosen(chosen.length) : wanted.length === 0 ? w.schedule : w.installAll(wanted.length)}
				</Button>
			</div>
			<section className="card fill">
				<VirtualTable
					rows={props.rows}
					keep={keep}
					columns={columns}
					label={props.label}
					narrow={useNarrow()}
					sorted={{ id: props.sorted, desc: true }}
					empty={props.rows.length === 0 ? props.empty : <Empty icon="search" title={t.common.noMatch} />}
				/>
			</section>
			{dialog}
		</>
	);
}

function History(): ReactElement {
	const t = useText();
	const w = useJobText();
	const selector = useCustomerSelector();
	const log = usePolled(["patches", "log", selector], (call) => patches.log({ selector }, call), { every: 30_000 });
	const nameOf = useCustomerNames();
	const members = useDevices().data;
	const labelById = useMemo(() => new Map(members?.map((d) => [d.id, d.customer])), [members]);
	// A result has a customer only where its job has named one.
	const customerOf = (r: Result | undefined): string => r?.customer || labelById.get(r?.node ?? "") || "";
	const hasCustomers = selector.length === 0 && log.data?.runs.some(({ result }) => customerOf(result) !== "");
	const customer: Cell<Result> = { header: t.customers.one, hide: "m", cell: (r) => <Name className="whole">{nameOf(customerOf(r)) || "–"}</Name> };
	const { busy, error, run } = useAct();
	const save = (
		<Button slim icon="save" disabled={busy} onClick={() => void run(async () => download("patches.csv", (await patches.log({ selector, csv: true })).csv))}>
			CSV
		</Button>
	);
	return (
		<>
			<Warning text={log.data?.warning} />
			{error !== null && <Fault error={error} />}
			<Card title={w.patches.lastDays} actions={save} flush>
				<Answer of={log}>
					{({ runs, warning }) =>
						runs.length === 0 ? (
							<Empty icon={page.icon} title={warning === "" ? w.patches.noHistory : w.noneKnown} />
						) : (
							<More rows={runs.flatMap(({ result, author }) => (result ? [{ ...result, author }] : []))} first={50}>
								{(rows) => (
									<List
										rows={rows}
										id={(r) => `${r.job} ${r.version} ${r.run} ${r.node}`}
										cells={[
											{ header: t.sessions.device, cell: (r) => <Name>{r.device}</Name> },
											...(hasCustomers ? [customer] : []),
											{
												header: w.job,
												cell: (r) => (
													<a href={href("jobs", r.job)}>
														<Name>{titleOf({ summary: r.summary }, w) || r.job.slice(0, 12)}</Name>
													</a>
												),
											},
											{ header: t.common.state, cell: (r) => <StateBadge state={stateWord(r.state)} /> },
											{ header: w.changed, hide: "s", cell: (r) => <Name>{r.changes.map((c) => c.subject).join(", ") || "–"}</Name> },
											{ header: t.audit.actor, hide: "m", cell: (r) => <Name>{r.author}</Name> },
											{ header: t.audit.when, hide: "s", cell: (r) => <Time ms={Number(r.ended)} /> },
										]}
									/>
								)}
							</More>
						)
					}
				</Answer>
			</Card>
		</>
	);
}
