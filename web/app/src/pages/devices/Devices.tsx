import { type ReactElement, useCallback, useMemo, useState } from "react";
import { devicesOf, iconOfClass, isAgentless, isOfSource, type Listed, deviceSetClasses, polledStates } from "../../agentless/model";
import { useAgentless, useDeviceSetSources } from "../../api/agentless";
import { useCustomerNames } from "../../api/customers";
import { useSavedSearches } from "../../api/fleet";
import { useLabelsOf, useListedOf, useDeviceSetSourcesOf } from "../../api/ofCustomer";
import { useDevices, useWhoami } from "../../api/queries";
import { useRights } from "../../api/rights";
import { customerCode, useCustomer } from "../../lib/customer";
import { finder } from "../../lib/filter";
import { later } from "../../lib/later";
import { useNarrow } from "../../lib/narrow";
import { go, hrefWith } from "../../lib/router";
import { useSettled } from "../../lib/settled";
import { stateOf } from "../../lib/state";
import { among } from "../../search/query";
import { Icon } from "../../ui/Icon";
import { Await, Button, Empty, Loading, Note, PageHead } from "../../ui/parts";
import { VirtualTable } from "../../ui/VirtualTable";
import { Waiting } from "../../ui/Waiting";
import { type Filters, useFilters } from "./address";
import { ColumnMenu } from "./columns";
import { allOf, expressionOf, mostIds } from "./expression";
import { useLines } from "./lines";
import { type Matches, useMatches } from "./matches";
import { useFew } from "./queries";
import { Remarks } from "./Remarks";
import { Saved } from "./Saved";
import { SearchBox } from "./SearchBox";
import { useShownColumns } from "./shownColumns";
import { useText } from "./text";

const Chosen = later(() => import("./Chosen"), ({ failed }) => failed && <Waiting failed />);
const ActionChoices = later(() => import("../../jobs/ActionChoices"), ({ failed }) => failed && <Waiting failed />);
const DeviceSets = later(() => import("./DeviceSets"), Waiting);

export default function Devices(): ReactElement {
	return <Await query={useDevices()}>{() => <Page />}</Await>;
}

const classOf = (d: Listed): string => (isAgentless(d) ? d.agentless?.class || "other" : "computer");

function Page(): ReactElement {
	const t = useText();
	const who = useWhoami().data;
	const code = useCustomer();
	const rights = useRights();
	const devices = useListedOf(code);
	const answer = useDeviceSetSources();
	const sources = useDeviceSetSourcesOf(code);
	const unlisted = useAgentless().error !== undefined;
	const [filters, setFilters] = useFilters();
	const { q = "", state = "all", class: wanted } = filters;
	const search = (text: string): void => setFilters({ ...filters, q: text || undefined });
	const matches = useMatches(filters);
	const settled = { ...filters, q: useSettled(q) };
	const saved = useSavedSearches().data;
	// The node compares text, and several labels may stand for one customer.
	const labels = [useLabelsOf(code), useLabelsOf(customerCode(filters.customer ?? ""))].filter((list) => list.length > 0);
	const nameOf = useCustomerNames();
	const named = [...new Set(sources.map((s) => s.customer))].filter((label) => finder(settled.q)(nameOf(label)));
	const where = (f: Filters): string => allOf(...labels.map((list) => among("customer", list)), expressionOf({ ...f, customer: f.customer ? undefined : f.customer }, saved, named));
	const passing = useMemo(() => matches.ids?.filter((id) => sources.some((s) => isOfSource(id, s))).sort(), [matches.ids, sources]);
	const ids = passing?.slice(0, mostIds);
	const hasDeviceSet = sources.length > 0;
	const few = useFew({ where: where({ ...settled, class: undefined }), ids }, hasDeviceSet);
	const listed = useMemo(() => devices.filter((d) => !d.revoked), [devices]);
	const there = useMemo(() => new Set<string>([...listed.map(stateOf), ...polledStates.filter((s) => devicesOf(sources, s) > 0)]), [listed, sources]);
	const choices = (["all", "online", "offline", "stopped", "no-access", "not-asked", "unknown"] as const).filter(
		(s) => s === "all" || s === "online" || s === "offline" || s === state || there.has(s),
	);
	// How many match in each class that there is.
	const counts = useMemo(() => {
		const by = new Map<string, number>([...sources.map((s): [string, number] => [s.class, 0]), ...(few.data?.counts ?? [])]);
		for (const d of listed) {
			by.set(classOf(d), (by.get(classOf(d)) ?? 0) + Number(matches.keep(d)));
		}
		return by;
	}, [listed, sources, few.data, matches.keep]);
	const all = listed.length + devicesOf(sources);
	const count = wanted === undefined ? [...counts.values()].reduce((a, b) => a + b, 0) : (counts.get(wanted) ?? 0);
	const open = matches.open || (hasDeviceSet && few.data === undefined && few.error === undefined);
	const setClass = deviceSetClasses.find((name) => name === wanted);
	// A phone has the room for one thing, so its filters fold. One that is set stays in sight.
	const isPhone = useNarrow() === "s";
	const [unfolded, setUnfolded] = useState(state !== "all" || wanted !== undefined);
	const showsFilters = !isPhone || unfolded;
	const choose = (name: string | undefined): void => setFilters({ ...filters, by: undefined, class: name });
	return (
		<div className="page tall devices">
			<PageHead
				title={t.devices.title}
				sub={t.devices.shown(open ? all : count, Math.max(all, count))}
				actions={
					rights.works(code || undefined) && (
						<Button look="main" icon="plus" onClick={() => go("#/invites?make")}>
							{t.devices.invite}
						</Button>
					)
				}
			/>
			<div className="bar">
				<SearchBox value={q} set={search} />
				{isPhone && (
					<Button icon={unfolded ? "up" : "down"} aria-expanded={unfolded} onClick={() => setUnfolded(!unfolded)}>
						{t.devices.filters}
					</Button>
				)}
				{showsFilters && (
					<div className="segments" role="group" aria-label={t.common.state}>
						{choices.map((s) => (
							<button key={s} type="button" aria-pressed={state === s} onClick={() => setFilters({ ...filters, state: s === "all" ? undefined : s })}>
								{s === "all" ? t.common.all : capital(t.state[s])}
							</button>
						))}
					</div>
				)}
				{showsFilters && !setClass && <ColumnMenu />}
			</div>
			{showsFilters && (counts.size > 1 || wanted !== undefined) && (
				<div className="bar classes" role="group" aria-label={t.deviceSets.class}>
					{Object.entries(t.deviceSets.classes)
						.filter(([name]) => counts.has(name) || name === wanted)
						.map(([name, title]) => (
							<Button key={name} slim icon={name === "computer" ? "devices" : iconOfClass(name)} aria-pressed={name === wanted} onClick={() => choose(name === wanted ? undefined : name)}>
								{title} <span className="num">{open ? "…" : (counts.get(name) ?? 0)}</span>
							</Button>
						))}
				</div>
			)}
			{showsFilters && who?.technician !== "" && <Saved text={q} set={search} of={setClass} />}
			<Remarks filters={filters} set={setFilters} matches={setClass ? { ...matches, undecided: 0 } : matches} />
			{(matches.cut || (passing?.length ?? 0) > mostIds) && <Note tone="warn">{t.deviceSets.cut(mostIds)}</Note>}
			{setClass ? (
				matches.error === undefined && <DeviceSets key={`${setClass} ${code}`} of={setClass} question={{ where: where(settled), ids }} filters={filters} set={setFilters} />
			) : (
				<>
					{(unlisted || (answer.error !== undefined && answer.data?.length !== 0) || (few.error !== undefined && matches.error === undefined)) && <Note tone="warn">{t.agentless.unlisted}</Note>}
					<Table key={code} listed={listed} few={few.data?.rows} wanted={wanted} matches={{ ...matches, open }} clear={() => setFilters({})}>
						{deviceSetClasses
							.filter((name) => wanted === undefined && few.data?.apart.includes(name))
							.map((name) => (
								<a key={name} className="apart" href={hrefWith("devices", { ...filters, class: name })}>
									<Icon name={iconOfClass(name)} />
									{t.deviceSets.apart(t.agentless.countOf[name](few.data?.counts.get(name) ?? 0))}
									<Icon name="right" />
								</a>
							))}
					</Table>
				</>
			)}
		</div>
	);
}

/** The devices that the page holds whole, and the few of device sets that the node has found. children lead to the others. */
function Table(props: { listed: Listed[]; few: Listed[] | undefined; wanted: string | undefined; matches: Matches; clear: () => void; children: ReactElement[] }): ReactElement {
	const { listed, few, wanted, matches, children } = props;
	const t = useText();
	const narrow = useNarrow();
	const who = useWhoami().data;
	const { lines: rows, unanswered } = useLines(useMemo(() => (few?.length ? [...listed, ...few] : listed), [listed, few]));
	const keep = useCallback((d: Listed) => (wanted === undefined || classOf(d) === wanted) && (few?.some((found) => found.id === d.id) || matches.keep(d)), [wanted, few, matches.keep]);
	const count = useMemo(() => rows.filter(keep).length, [rows, keep]);
	// Whole rows, since the few come and go with the search.
	const [chosen, setChosen] = useState<ReadonlyMap<string, Listed>>(new Map());
	const choose = useCallback((d: Listed) => {
		setChosen((old) => {
			const next = new Map(old);
			return next.delete(d.id) ? next : next.set(d.id, d);
		});
	}, []);
	const [acting, setActing] = useState<Listed>();
	const columns = useShownColumns(who?.technician ? chosen : undefined, choose, setActing);
	return (
		<>
			{chosen.size > 0 && (
				<div className="bar chosen" role="status">
					<strong>{t.edit.selected(chosen.size)}</strong>
					<Chosen devices={[...listed.filter((d) => !isAgentless(d) && chosen.has(d.id)), ...[...chosen.values()].filter(isAgentless)]} edited={() => setChosen(new Map())} />
					{count > chosen.size && (
						<Button slim onClick={() => setChosen(new Map(rows.filter(keep).map((d) => [d.id, d])))}>
							{t.edit.all(count)}
						</Button>
					)}
					<Button slim look="plain" onClick={() => setChosen(new Map())}>
						{t.edit.none}
					</Button>
				</div>
			)}
			{acting && <ActionChoices key={acting.id} device={acting} close={() => setActing(undefined)} />}
			{unanswered && <p className="dim small">{t.devices.unanswered}</p>}
			<section className="card fill">
				{children}
				{(count > 0 || children.length === 0) && (
					<VirtualTable
						rows={rows}
						keep={keep}
						columns={columns}
						label={t.devices.table}
						narrow={narrow}
						sorted={{ id: "name", desc: false }}
						empty={
							rows.length === 0 ? (
								<Empty icon="devices" title={t.devices.empty}>
									{t.devices.emptyHint}
								</Empty>
							) : matches.open ? (
								matches.error === undefined && <Loading />
							) : (
								<Empty icon="search" title={t.common.noMatch} action={<Button onClick={props.clear}>{t.common.clear}</Button>}>
									{t.common.noMatchHint}
								</Empty>
							)
						}
					/>
				)}
			</section>
		</>
	);
}

const capital = (s: string): string => s.charAt(0).toUpperCase() + s.slice(1);
