import { Tabs } from "radix-ui";
import { type ReactElement, useMemo, useState } from "react";
import { countStates, listOf, deviceSetSourceOf, polledState, polledStates, toneOfPolled } from "../../agentless/model";
import { PolledBadge } from "../../agentless/parts";
import { TestDialog } from "../../agentless/Trial";
import { useCustomerNames } from "../../api/customers";
import { useIsTechnician } from "../../api/fleet";
import { refresh } from "../../api/polled";
import { useStatus, useWhoami } from "../../api/queries";
import { useRights } from "../../api/rights";
import { delegatedTo, sourceService, useSources } from "../../api/sources";
import type { SourceStatus } from "../../gen/status_pb";
import { useOfCustomer } from "../../lib/customer";
import { Haystack } from "../../lib/filter";
import { manages } from "../../lib/manages";
import { useNarrow } from "../../lib/narrow";
import { useOpened } from "../../lib/opened";
import { outageIn } from "../../lib/outage";
import { useTitle } from "../../lib/page";
import { go, href, hrefWith, useRoute } from "../../lib/router";
import { EditButton } from "../../site/parts";
import { Answer } from "../../ui/Answer";
import { CustomerLink } from "../../ui/CustomerLink";
import { Confirm, Dialog } from "../../ui/Dialog";
import { List } from "../../ui/List";
import { More } from "../../ui/More";
import { Await, Button, Card, Dot, Empty, Name, PageHead, Search } from "../../ui/parts";
import { SiteLink } from "../../ui/SiteLink";
import { TabList } from "../../ui/TabList";
import { page } from "./page";
import { Profiles } from "./Profiles";
import { useKinds } from "./queries";
import { SourceDialog } from "./SourceDialog";
import { useText } from "./text";

export default function Sources({ args }: { args: string[] }): ReactElement {
	const t = useText();
	return useIsTechnician() ? <Page tab={args[0] === "profiles" ? "profiles" : "list"} /> : <Empty icon={page.icon} title={t.sources.techniciansOnly} />;
}

const closeForm = (): void => location.replace(href("sources"));

function Page({ tab }: { tab: "list" | "profiles" }): ReactElement {
	const t = useText();
	const w = t.sources;
	const title = useTitle(page);
	const { query } = useRoute();
	const who = useWhoami().data;
	const admin = who?.admin;
	const outage = outageIn(useStatus().data?.problems) !== undefined;
	const every = useSources();
	const ofCustomer = useOfCustomer();
	const sources = useMemo(() => ({ ...every, data: every.data?.filter((s) => ofCustomer(s.source?.customer)) }), [every, ofCustomer]);
	const counts = countStates(sources.data ?? []);
	const edited = every.data?.find((s) => s.source?.name === query.get("edit"));
	const add = manages(who) && (
		<Button look="main" icon="plus" disabled={outage} onClick={() => go("#/sources?add")}>
			{t.agentless.add}
		</Button>
	);
	const empty = manages(who) ? (
		<Empty icon={page.icon} title={w.empty} action={admin && <a href={href("sites")}>{w.orDiscover}</a>}>
			{w.emptyHint}
		</Empty>
	) : (
		<Empty icon={page.icon} title={w.noneForYou}>
			{w.noneForYouHint}
		</Empty>
	);
	const first = query.get("q") ?? "";
	const list = (
		<Card flush>
			<Answer of={sources}>{(all) => (all.length === 0 ? sources.error === undefined && empty : <Table key={first} sources={all} first={first} outage={outage} />)}</Answer>
		</Card>
	);
	return (
		<div className="page">
			<PageHead
				title={title}
				sub={sources.data?.length ? (["online", "offline", "unknown"] as const).flatMap((state) => (counts[state] > 0 ? `${counts[state]} ${t.state[state]}` : [])).join(", ") : w.sub}
				actions={add}
			/>
			{admin ? (
				<Tabs.Root value={tab} onValueChange={(v) => go(v === "list" ? href("sources") : href("sources", v))} className="stack">
					<TabList label={title} selected={tab}>
						<Tabs.Trigger value="list">{title}</Tabs.Trigger>
						<Tabs.Trigger value="profiles">{t.profiles.title}</Tabs.Trigger>
					</TabList>
					<Tabs.Content value={tab}>{tab === "list" ? list : <Profiles />}</Tabs.Content>
				</Tabs.Root>
			) : (
				list
			)}
			{manages(who) && (query.has("add") || query.has("edit")) && <Editing key={query.get("edit")} adding={query.has("add")} listed={edited} />}
		</div>
	);
}

/** The form stays open if a colleague removes the source, so that what was typed is not lost. */
function Editing({ adding, listed }: { adding: boolean; listed: SourceStatus | undefined }): ReactElement | null {
	const t = useText();
	const query = useKinds();
	const stored = useOpened(listed);
	if (!adding && stored === undefined) {
		return null;
	}
	const kinds = query.data ?? [];
	const first = stored ? kinds.find((k) => k.name === stored.source?.kind) : (kinds.find((k) => k.name === "snmp") ?? kinds[0]);
	if (first !== undefined) {
		return <SourceDialog kinds={kinds} first={first} stored={stored} removed={stored !== undefined && listed === undefined} close={closeForm} />;
	}
	return query.isPending ? null : (
		<Dialog open close={closeForm} title={t.agentless.source}>
			<Await query={query}>{() => t.sources.laterKind}</Await>
		</Dialog>
	);
}

const nameOf = (s: SourceStatus): string => s.source?.name ?? "";
const wordsOf = ({ source: s, state, poller }: SourceStatus): string => [s?.name, s?.kind, s?.target, s?.site, s?.customer, state, poller, ...(s?.tags.map((tag) => `tag:${tag}`) ?? [])].join("\n");
const urgency = (s: SourceStatus): number => ["online", "unknown", "offline"].indexOf(polledState(s.state));

function State({ source: s }: { source: SourceStatus }): ReactElement {
	return (
		<>
			<PolledBadge state={s.state} />
			{[s.reason, ...s.warnings].filter(Boolean).map((line) => (
				<div key={line} className="dim small">
					<Name className="whole">{line}</Name>
				</div>
			))}
		</>
	);
}

/** A source's devices by state, each number leading to them. */
function Counts({ source }: { source: SourceStatus }): ReactElement {
	const t = useText();
	const s = deviceSetSourceOf(source);
	return (
		<div className="source-counts">
			<a href={listOf(s)}>{t.agentless.countOf[s.class](s.devices)}</a>
			{polledStates
				.filter((state) => s.counts[state] > 0)
				.map((state) => (
					<a key={state} className="with-dot small" href={listOf(s, state)}>
						<Dot tone={toneOfPolled(state)} />
						{s.counts[state]} {t.state[state]}
					</a>
				))}
		</div>
	);
}

function Table({ sources, first, outage }: { sources: SourceStatus[]; first: string; outage: boolean }): ReactElement {
	const rights = useRights();
	const t = useText();
	const w = t.sources;
	const [filter, setFilter] = useState(first);
	const [open, setOpen] = useState<{ action: "test" | "remove"; name: string }>();
	const close = (): void => setOpen(undefined);
	const customerName = useCustomerNames();
	const words = useMemo(() => new Haystack((s: SourceStatus) => [wordsOf(s), t.state[polledState(s.state)], customerName(s.source?.customer ?? "")].join("\n")), [t, customerName]);
	const rows = useMemo(() => sources.filter(words.matcher(filter)).sort((a, b) => urgency(b) - urgency(a)), [sources, words, filter]);
	const remove = (name: string): Promise<void> => sourceService.remove({ name }).then(() => refresh("agentless"));
	const kinds = useKinds().data;
	const hasDeviceSet = (s: SourceStatus | undefined): boolean => kinds?.some((k) => k.many && k.name === s?.source?.kind) ?? false;
	const phone = useNarrow() === "s";
	return (
		<div className="sources">
			<div className="site-filter">
				<Search value={filter} set={setFilter} label={w.filter} />
			</div>
			{rows.length === 0 && <p className="pad dim">{t.common.noMatch}</p>}
			{rows.length > 0 && (
				<More rows={rows} first={50}>
					{(shown) => (
						<List
							rows={shown}
							id={nameOf}
							cells={[
								{
									header: t.agentless.source,
									cell: (s) => (
										<>
											<a href={hasDeviceSet(s) ? listOf(deviceSetSourceOf(s)) : href("devices", s.device)}>
												<strong>
													<Name>{nameOf(s)}</Name>
												</strong>
											</a>
											<div className="dim small">
												<Name>{`${s.source?.kind} · ${s.source?.target}`}</Name>
											</div>
											{phone && <State source={s} />}
											{phone && hasDeviceSet(s) && <Counts source={s} />}
										</>
									),
								},
								{ header: t.common.state, hide: "s", cell: (s) => !phone && <State source={s} /> },
								{ header: t.agentless.poller, hide: "s", cell: (s) => <Name>{s.poller || "–"}</Name> },
								{
									header: t.common.site,
									hide: "m",
									cell: (s) => (
										<>
											<SiteLink site={s.source?.site ?? ""} customer={s.source?.customer} />
											<div className="small">
												<CustomerLink label={s.source?.customer ?? ""} />
											</div>
										</>
									),
								},
								{ header: w.devices, hide: "s", look: "num", cell: (s) => (hasDeviceSet(s) ? !phone && <Counts source={s} /> : s.devices) },
								{
									header: w.actions,
									acts: true,
									cell: (s) => (
										<div className="row-acts site-acts">
											{rights.works(s.source?.customer) && (
												<Button slim icon="refresh" aria-label={t.agentless.testIt(nameOf(s))} disabled={outage} onClick={() => setOpen({ action: "test", name: nameOf(s) })}>
													{t.agentless.test}
												</Button>
											)}
											<EditButton customer={delegatedTo(s)} icon="pencil" label={t.edit.title(nameOf(s))} onClick={() => go(hrefWith("sources", { q: first || undefined, edit: nameOf(s) }))} />
											<EditButton customer={delegatedTo(s)} icon="trash" label={w.removeIt(nameOf(s))} onClick={() => setOpen({ action: "remove", name: nameOf(s) })} />
										</div>
									),
								},
							]}
						/>
					)}
				</More>
			)}
			{open?.action === "test" && <TestDialog source={open.name} close={close} />}
			{open?.action === "remove" && (
				<Confirm open close={close} title={`${w.removeIt(open.name)}?`} verb={w.remove} danger act={() => remove(open.name)}>
					<p>{hasDeviceSet(sources.find((s) => nameOf(s) === open.name)) ? w.removeDeviceSet : w.removeWhat}</p>
				</Confirm>
			)}
		</div>
	);
}
