import { type ReactElement, type ReactNode, useMemo, useState } from "react";
import type { DeviceSetClass } from "../../agentless/model";
import { PolledBadge } from "../../agentless/parts";
import { PolledActs } from "../../jobs/PolledActs";
import { useNarrow } from "../../lib/narrow";
import { href, hrefWith } from "../../lib/router";
import { figure } from "../../lib/units";
import { among } from "../../search/query";
import { Answer } from "../../ui/Answer";
import { Meter } from "../../ui/Meter";
import { Badge, Button, Empty, Name, Time } from "../../ui/parts";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import type { Detail, Filters } from "./address";
import { useAlertBadges } from "./AlertsBadge";
import { allOf, hasDetail, mostIds } from "./expression";
import { type Group, pageSize, type Question, type Row, useGroups, usePage, useSelector } from "./queries";
import { useText } from "./text";

const groupings: Record<DeviceSetClass, Detail[]> = { sensor: ["area", "model", "firmware", "source"], vm: ["size", "zone", "host", "source"] };

/** The rows or groups with these IDs, or all others. Rows on other pages cannot be listed. */
interface Selection {
	allBut: boolean;
	ids: string[];
}

const nothing: Selection = { allBut: false, ids: [] };

interface Props {
	of: DeviceSetClass;
	question: Question;
	filters: Filters;
	set: (f: Filters) => void;
}

/** The list of sensors or of virtual machines: a page of them at a time, or their groups. The node filters and counts. */
export default function DeviceSets({ of, question, filters, set }: Props): ReactElement {
	const t = useText();
	const w = t.deviceSets;
	const by = groupings[of].find((name) => name === filters.by);
	// What is selected, and the page, belong to one question.
	const asked = JSON.stringify([question.where, filters.alerts, filters.usage, by]);
	const first = { asked, offset: 0, chosen: nothing };
	const [view, setView] = useState(first);
	const { offset, chosen } = view.asked === asked ? view : first;
	const change = (to: Partial<typeof view>): void => setView({ asked, offset, chosen, ...to });
	const page = usePage(question, offset, by === undefined);
	const grouped = useGroups(question, by);
	const total = (by ? grouped : page).data?.total ?? 0;

	const groups = grouped.data?.groups ?? [];
	const box = (id: string, name: string): ReactElement => {
		const isListed = chosen.ids.includes(id);
		const ids = isListed ? chosen.ids.filter((other) => other !== id) : [...chosen.ids, id].slice(0, mostIds);
		return <input type="checkbox" className="choose" aria-label={t.edit.select(name)} checked={isListed !== chosen.allBut} onChange={() => change({ chosen: { ...chosen, ids } })} />;
	};
	const listed = by ? groups.reduce((n, g) => n + (chosen.ids.includes(g.id) ? g.count : 0), 0) : chosen.ids.length;
	const count = chosen.allBut ? Math.max(0, total - listed) : listed;
	const idFilter = chosen.ids.length > 0 && `(${by ? chosen.ids.map((value) => hasDetail(by, value)).join(" || ") : among("id", chosen.ids)})`;
	const searched = chosen.allBut || by !== undefined;
	const found = useSelector({ ...question, where: allOf(question.where, idFilter && (chosen.allBut ? `!${idFilter}` : idFilter)) }, searched && count > 0);
	const selector = searched ? found : chosen.ids;
	const empty = <Empty icon="search" title={t.common.noMatch} action={<Button onClick={() => set({ class: of })}>{t.common.clear}</Button>} />;
	return (
		<>
			<div className="bar grouping">
				<span className="dim">{w.groupBy}</span>
				<div className="segments" role="group" aria-label={w.groupBy}>
					{groupings[of].map((name) => (
						<button key={name} type="button" aria-pressed={by === name} onClick={() => set({ ...filters, by: by === name ? undefined : name })}>
							{t.agentless.details[name]}
						</button>
					))}
				</div>
				{count < total && <Button onClick={() => change({ chosen: { allBut: true, ids: [] } })}>{t.edit.all(total)}</Button>}
			</div>
			{count > 0 && (
				<div className="bar chosen" role="status">
					<strong>{t.edit.selected(count)}</strong>
					{selector?.length ? <PolledActs of={of} selector={selector} count={count} standing={searched && question.ids === undefined} slim /> : null}
					<Button slim look="plain" onClick={() => change({ chosen: nothing })}>
						{t.edit.none}
					</Button>
				</div>
			)}
			<section className="card fill">
				{by ? (
					<Answer of={grouped}>{() => <Groups key={by} confirmed={grouped.error === undefined} {...{ groups, by, filters, box, empty }} />}</Answer>
				) : (
					<Answer of={page}>
						{({ rows, undecided }) => (
							<>
								<Rows key={offset} {...{ of, rows, box, empty }} />
								{(total > pageSize || offset > 0 || undecided > 0) && (
									<footer className="bar pager">
										<Button slim icon="left" aria-label={w.previous} disabled={offset === 0} onClick={() => change({ offset: offset - pageSize })} />
										<span className="num">{w.range(Math.min(offset + 1, total), Math.min(offset + pageSize, total), total)}</span>
										<Button slim icon="right" aria-label={w.next} disabled={offset + pageSize >= total} onClick={() => change({ offset: offset + pageSize })} />
										{undecided > 0 && <span>{t.search.undecided(undecided)}</span>}
									</footer>
								)}
							</>
						)}
					</Answer>
				)}
			</section>
		</>
	);
}

interface Table {
	box: (id: string, name: string) => ReactElement;
	empty: ReactNode;
}

function Rows({ of, rows, box, empty }: Table & { of: DeviceSetClass; rows: Row[] }): ReactElement {
	const t = useText();
	const badges = useAlertBadges();
	const text = (id: Detail, hide: "s" | "m", get: (d: Row) => string | undefined): Column<Row> => ({ id, header: t.agentless.details[id], hide, cell: (d) => <Name>{get(d) || "–"}</Name> });
	const own: Record<DeviceSetClass, Column<Row>[]> = {
		sensor: [
			text("area", "s", (d) => d.summary?.inventory?.area),
			text("model", "m", (d) => d.summary?.inventory?.hardware?.model),
			text("firmware", "s", (d) => d.summary?.inventory?.hardware?.firmware),
			{ id: "battery", header: t.charts.panels.battery, hide: "m", right: true, cell: (d) => figure(d.summary?.readings?.battery, "ratio", t.common.decimal) },
			{ id: "seen", header: t.agentless.lastSeen, hide: "m", cell: (d) => <Time ms={Number(d.summary?.lastSeen ?? 0)} /> },
		],
		vm: [
			text("size", "s", (d) => d.summary?.inventory?.vm?.size),
			text("zone", "m", (d) => d.summary?.inventory?.vm?.zone),
			text("host", "m", (d) => d.summary?.inventory?.vm?.host),
			{ id: "address", header: t.common.address, hide: "s", cell: (d) => <Name className="mono small">{d.summary?.ips[0] ?? "–"}</Name> },
		],
	};
	const name = (d: Row): ReactElement => (
		<span className="with-dot">
			{box(d.id, d.name)}
			<a href={href("devices", d.id)} className="name" title={d.name}>
				<bdi>{d.name}</bdi>
			</a>
			{badges.get(d.id)}
			{d.summary?.inventory?.sensor?.settings.some((s) => s.drifted) && <Badge tone="warn">{t.agentless.drift}</Badge>}
		</span>
	);
	const columns: Column<Row>[] = [
		{ id: "name", header: t.common.name, cell: name },
		{ id: "state", header: t.common.state, cell: (d) => <PolledBadge state={d.state} /> },
		...own[of],
	];
	return <VirtualTable {...{ rows, columns, empty }} label={t.deviceSets.classes[of]} narrow={useNarrow()} />;
}

function Groups({ groups, by, filters, confirmed, box, empty }: Table & { groups: Group[]; by: Detail; filters: Filters; confirmed: boolean }): ReactElement {
	const t = useText();
	// The node has sorted them by value, with 9 before 10.
	const rows = useMemo(() => groups.map((g, place) => ({ ...g, place, value: g.id, id: `=${g.id}`, ...(!confirmed && { offline: 0, unknown: g.count }) })), [groups, confirmed]);
	type Line = (typeof rows)[number];
	const all = groups.reduce((n, g) => n + g.count, 0);
	const to = (g: Line, state = filters.state): string => hrefWith("devices", { ...filters, by: undefined, [by]: g.value, state });
	const amount = (state: "offline" | "unknown", hide?: "s"): Column<Line> => ({
		id: state,
		header: t.deviceSets.states[state],
		value: (g) => g[state],
		hide,
		right: true,
		cell: (g) =>
			g[state] === 0 ? (
				<span className="amount dim">0</span>
			) : (
				<a className="amount attention" href={to(g, state)}>
					{g[state]}
				</a>
			),
	});
	const name = (g: Line): ReactElement => (
		<span className="with-dot">
			{box(g.value, g.value || t.deviceSets.none)}
			<a href={to(g)} className="name">
				<Name className={g.value === "" ? "dim" : ""}>{g.value || t.deviceSets.none}</Name>
			</a>
		</span>
	);
	const columns: Column<Line>[] = [
		{ id: "value", header: t.agentless.details[by], value: (g) => g.place, cell: name },
		{ id: "count", header: t.devices.title, value: (g) => g.count, right: true, cell: (g) => g.count },
		{ id: "share", header: t.deviceSets.share, hide: "s", cell: (g) => <Meter ratio={g.count / all} tone="" /> },
		amount("offline", rows.some((g) => g.unknown > 0) && !rows.some((g) => g.offline > 0) ? "s" : undefined),
		amount("unknown", rows.some((g) => g.unknown > 0) ? undefined : "s"),
	];
	return <VirtualTable {...{ rows, columns, empty }} label={t.agentless.details[by]} narrow={useNarrow()} sorted={{ id: "value", desc: false }} />;
}
