import { Tabs } from "radix-ui";
import { type ReactElement, type ReactNode, useCallback, useMemo } from "react";
import { useCustomerNames } from "../../api/customers";
import { useIsTechnician } from "../../api/fleet";
import { patches } from "../../api/patches";
import { usePolled } from "../../api/polled";
import { useDevices } from "../../api/queries";
import type { Result } from "../../gen/device_pb";
import type { MachinePatches, Patch, PendingPatches } from "../../gen/patch_pb";
import { Caveats, StateBadge, Warning } from "../../jobs/parts";
import { stateWord, titleOf } from "../../jobs/state";
import { useAct } from "../../lib/act";
import { distinctCustomers, useCustomer, useCustomerSelector } from "../../lib/customer";
import { download } from "../../lib/download";
import { useTitle } from "../../lib/page";
import { changeQuery, go, href, useRoute } from "../../lib/router";
import { useText } from "../../text";
import { useSentences } from "../../text/sentences";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Chip } from "../../ui/Chip";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { Badge, Button, Card, Empty, Fault, Name, Note, PageHead, Time } from "../../ui/parts";
import { TabList } from "../../ui/TabList";
import type { Column } from "../../ui/VirtualTable";
import { useWorkText } from "../../work/text";
import { Choice, type Row } from "./Choice";
import { ByProgram, ProgramCount } from "./Programs";
import { page } from "./page";
import { useJobText } from "./text";
import { Vulnerabilities } from "./Vulnerabilities";

const tabs = ["machines", "updates", "programs", "vulnerabilities", "history"] as const;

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
					{tab === "history" && <History />}
					{tab === "vulnerabilities" && <Vulnerabilities key={customer} />}
					{tab !== "history" && tab !== "vulnerabilities" && <Pending key={customer} tab={tab} />}
				</Tabs.Content>
			</Tabs.Root>
		</div>
	);
}

const mayMissSecurity = (m: MachinePatches): boolean => m.security + m.heldSecurity.length > 0 || m.securityUnknown || m.unknown !== "";

function Pending({ tab }: { tab: string }): ReactElement {
	const updates = tab !== "machines";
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
					{tab === "machines" && <ByMachine machines={machines} securityOnly={securityOnly} />}
					{tab === "updates" && <ByUpdate pending={pending} />}
					{tab === "programs" && <ByProgram pending={pending} />}
				</>
			)}
		</Answer>
	);
}

type MachineRow = MachinePatches & Row;

const inventoryOf = (m: MachineRow): string => href("devices", m.id, "inventory");
const machineWords = (m: MachineRow): string => [m.name, m.os, m.record?.site, m.record?.tags].join("\n");

function ByMachine({ machines, securityOnly }: { machines: MachinePatches[]; securityOnly: boolean }): ReactElement {
	const { missingUpdates } = useWorkText().work;
	const t = useText();
	const w = useJobText().patches;
	const said = useSentences();
	const rows = useMemo(() => machines.map((m) => ({ ...m, id: m.record?.id ?? "", name: m.record?.name ?? "", customers: distinctCustomers([m.record?.customer ?? ""]) })), [machines]);
	const count = (m: MachineRow, n: number, look = ""): ReactNode => (m.unknown === "" ? <span className={n > 0 ? look : "dim"}>{n}</span> : "?");
	const security = (m: MachineRow): ReactNode => (m.securityUnknown && m.security === 0 ? "?" : count(m, m.security, "attention warn"));
	const hasWindows = machines.some((m) => m.programs);
	const programs: Column<MachineRow> = { id: "programs", header: w.tabs.programs, value: (m) => m.programs?.outdated ?? -1, right: true, hide: "s", cell: (m) => <ProgramCount of={m} /> };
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
						{m.heldSecurity.length > 0 && <Name className="attention warn">{w.held(m.heldSecurity.join(", "))}</Name>}
						{m.stale && <Badge tone="warn">{w.stale}</Badge>}
						{m.oldKernels > 0 && <Badge tone="warn">{w.oldKernels(m.oldKernels)}</Badge>}
						{m.securityReason !== "" && <Name>{`${t.state.unknown}: ${said(m.securityReason)}`}</Name>}
						{m.unknown !== "" && <Name>{`${t.state.unknown}: ${said(m.unknown)}`}</Name>}
					</span>
				),
			},
			{ id: "os", header: t.common.system, value: (m) => m.os, hide: "m", cell: (m) => <Name>{m.os || "–"}</Name> },
			{ id: "lists", header: w.lists, value: (m) => Number(m.listsTime), hide: "m", cell: (m) => <Time ms={Number(m.listsTime)} /> },
			...(hasWindows ? [programs] : []),
		],
		[t, w, hasWindows],
	);
	return (
		<Choice
			rows={rows}
			columns={columns}
			sorted="security"
			chip={securityOnly && <Chip label={missingUpdates} clear={() => changeQuery({ view: undefined })} />}
			label={w.tabs.machines}
			link={inventoryOf}
			words={machineWords}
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
	const words = useCallback((u: UpdateRow) => [u.name, u.available, word(w.urgencies, u.urgency), u.security && w.security, u.devices].join("\n"), [w]);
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
				words={words}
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
