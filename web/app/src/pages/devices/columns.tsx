import { DropdownMenu } from "radix-ui";
import { type ReactElement, useMemo } from "react";
import { isAgentless } from "../../agentless/model";
import { PolledBadge } from "../../agentless/parts";
import { useCustomerNames, useCustomers } from "../../api/customers";
import { useNarrow } from "../../lib/narrow";
import { keep, kept } from "../../lib/settings";
import { stateWord, toneOf } from "../../lib/state";
import { createStore, useStore } from "../../lib/store";
import { millis } from "../../lib/time";
import { figure } from "../../lib/units";
import { roleWord } from "../../text";
import { word } from "../../text/word";
import { Icon } from "../../ui/Icon";
import { Badge, Button, Name, Time } from "../../ui/parts";
import { PathBadge } from "../../ui/Path";
import { SiteLink } from "../../ui/SiteLink";
import type { Column } from "../../ui/VirtualTable";
import { AlertsBadge } from "./AlertsBadge";
import { mayHaveMore, type Line, systemOf, urgencyOf } from "./lines";
import { useText } from "./text";

/** The columns beside the name, by the width of the page, until somebody chooses their own. */
const usual = { "": "customer user os health disk updates seen", m: "customer health disk updates", s: "customer health" };

const own = createStore(kept("columns") || undefined);

function choose(ids: string[] | undefined): void {
	// A space stands for none at all.
	const text = ids && (ids.join(" ") || " ");
	keep("columns", text ?? "");
	own.set(text);
}

export function useChosenIds(): string[] {
	const narrow = useNarrow();
	const hasCustomers = Boolean(useCustomers().data?.customers.length);
	const text = useStore(own) ?? (narrow === "s" && !hasCustomers ? "health" : usual[narrow]);
	return useMemo(() => text.split(" ").filter(Boolean), [text]);
}

export function ColumnMenu(): ReactElement {
	const t = useText();
	const ids = useChosenIds();
	return (
		<DropdownMenu.Root modal={false}>
			<DropdownMenu.Trigger asChild>
				<Button icon={{ path: "M4 5h16v14H4zM9.500 5v14M14.500 5v14" }}>{t.devices.columns}</Button>
			</DropdownMenu.Trigger>
			<DropdownMenu.Portal>
				<DropdownMenu.Content className="menu" align="end" sideOffset={6} collisionPadding={12}>
					{useColumns().map((c) => (
						<DropdownMenu.CheckboxItem
							key={c.id}
							checked={ids.includes(c.id)}
							onCheckedChange={(on) => choose(on ? [...ids, c.id] : ids.filter((id) => id !== c.id))}
							onSelect={(e) => e.preventDefault()}
						>
							<span className="tick">{ids.includes(c.id) && <Icon name="check" size={14} />}</span>
							{c.header}
						</DropdownMenu.CheckboxItem>
					))}
					<DropdownMenu.Item onSelect={() => choose(undefined)}>
						<span className="tick" />
						{t.devices.usualColumns}
					</DropdownMenu.Item>
				</DropdownMenu.Content>
			</DropdownMenu.Portal>
		</DropdownMenu.Root>
	);
}

function Health({ line: d }: { line: Line }): ReactElement {
	const t = useText();
	const state = isAgentless(d) ? (
		<PolledBadge state={d.state} />
	) : d.online && d.role === "client" ? (
		<Badge tone="ok">{t.sites.states.connected}</Badge>
	) : d.healthy ? (
		<Badge tone="ok">{t.devices.healthy}</Badge>
	) : (
		<Badge tone={toneOf(d) === "bad" ? "bad" : ""}>{stateWord(d, t)}</Badge>
	);
	return (
		<span className="with-dot">
			{d.unconfirmed && d.online ? <Badge tone="warn">{t.state.unconfirmed}</Badge> : state}
			{d.firing && <AlertsBadge {...d.firing} />}
		</span>
	);
}

/** All columns that can stand beside the name. What is not known is a dash, and sorts below any reading. */
export function useColumns(): Column<Line>[] {
	const t = useText();
	const customerName = useCustomerNames();
	return useMemo((): Column<Line>[] => {
		const { decimal } = t.common;
		const text = (id: string, header: string, of: (d: Line) => string): Column<Line> => ({
			id,
			header,
			value: (d) => of(d).toLowerCase(),
			cell: (d) => <Name>{of(d) || "–"}</Name>,
		});
		const disk = (d: Line): number | undefined => d.summary?.readings?.fullestDisk?.used;
		const updates = (d: Line) => d.summary?.inventory?.updates;
		return [
			text("customer", t.common.customer, (d) => customerName(d.customer)),
			{ id: "site", header: t.common.site, value: (d) => d.site, cell: (d) => <SiteLink site={d.site} customer={d.customer} /> },
			text("user", t.devices.user, (d) => d.summary?.users.join(", ") || d.owner),
			{
				...text("os", t.common.system, (d) => d.agentless?.class ?? systemOf(d)),
				cell: (d) => <Name>{isAgentless(d) ? word(t.agentless.classes, d.agentless?.class || "other") : systemOf(d) || "–"}</Name>,
			},
			{ id: "health", header: t.devices.health, value: urgencyOf, cell: (d) => <Health line={d} /> },
			{
				id: "disk",
				header: t.devices.disk,
				value: (d) => disk(d) ?? -1,
				right: true,
				cell: (d) => <span className={(disk(d) ?? 0) > 0.9 ? "attention" : ""}>{figure(disk(d), "ratio", decimal)}</span>,
			},
			{
				id: "updates",
				header: t.devices.updates,
				value: (d) => (updates(d)?.security ?? 0) * 1e6 + (updates(d)?.pending ?? -1),
				right: true,
				cell: (d) => {
					const u = updates(d);
					const label = u && t.devices.waiting(u.pending, u.security);
					return u === undefined ? (
						"–"
					) : u.security > 0 || u.heldSecurity.length > 0 ? (
						<span className="security-mark" role="img" aria-label={label} title={label}>
							<Icon name="access" size={13} />
							{u.pending}
						</span>
					) : mayHaveMore(u, Date.now()) ? (
						<span title={t.devices.mayBeMore}>{u.pending}?</span>
					) : (
						u.pending
					);
				},
			},
			{
				id: "seen",
				header: t.agentless.lastSeen,
				value: (d) => (d.online ? Number.MAX_SAFE_INTEGER : Number(d.summary?.lastSeen ?? 0)),
				cell: (d) => (d.online ? t.devices.now : <Time ms={Number(d.summary?.lastSeen ?? 0)} />),
			},
			{
				id: "role",
				header: t.common.role,
				value: (d) => d.role,
				cell: (d) => <span className="dim">{roleWord(d.role, t)}</span>,
			},
			{
				id: "path",
				header: t.common.path,
				value: (d) => d.path?.kind ?? "",
				cell: (d) => (d.online && !isAgentless(d) && d.role !== "client" ? <PathBadge path={d.path?.rttMs ? { ...d.path, rttMs: 0 } : d.path} /> : "–"),
			},
			{ id: "rtt", header: t.devices.rtt, value: (d) => d.path?.rttMs || 1e9, right: true, cell: (d) => millis(d.path?.rttMs ?? 0, decimal) },
			{
				id: "tags",
				header: t.common.tags,
				value: (d) => d.tags.join(" "),
				cell: (d) => (
					<span className="tags">
						{d.tags.map((tag) => (
							<Badge key={tag}>{tag}</Badge>
						))}
					</span>
				),
			},
			{
				id: "address",
				header: t.common.address,
				value: (d) => d.agentless?.target ?? d.addresses.at(-1) ?? "",
				cell: (d) => <Name className="mono small">{d.agentless?.target ?? d.addresses.find((a) => a.includes(".")) ?? d.addresses[0] ?? ""}</Name>,
			},
		];
	}, [t, customerName]);
}
