import { type ReactElement, useEffect, useState } from "react";
import { useStatus, useWhoami } from "../../api/queries";
import type { ListRecordingsResponse, Recording } from "../../gen/recordings_pb";
import { customerSelector, useCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import { outageIn } from "../../lib/outage";
import { go, href, hrefWith, useRoute } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { dayAndMinute, lasted } from "../../lib/time";
import { word } from "../../text/word";
import { type Cell, List } from "../../ui/List";
import { Button, Card, Empty, Fault, Loading, Name, Note, Outage, PageHead, Search } from "../../ui/parts";
import { Waiting } from "../../ui/Waiting";
import { page } from "./page";
import { useRecordings } from "./queries";
import { State, whoOf } from "./State";
import { useText } from "./text";
import "../../styles/recordings.css";

const Player = later(() => import("./Player"), Waiting);

/** A search goes on by itself until it has found so many recordings. */
const enoughFound = 50;

export default function Recordings({ args: [id] }: { args: string[] }): ReactElement {
	const w = useText().recordings;
	const admin = useWhoami().data?.admin;
	const search = useRoute().query.get("search") ?? "";
	if (admin && id !== undefined) {
		return <Player key={id} id={id} />;
	}
	return (
		<div className="page">
			<PageHead title={w.title} sub={w.sub} />
			{admin ? (
				<div className="stack">
					<SearchForm key={search} search={search} />
					<Found search={search} />
				</div>
			) : (
				<Card>
					<Empty icon={page.icon} title={w.adminsOnly}>
						{w.adminsOnlyHint}
					</Empty>
				</Card>
			)}
		</div>
	);
}

function SearchForm({ search }: { search: string }): ReactElement {
	const w = useText().recordings;
	const [text, setText] = useState(search);
	return (
		<form
			className="bar"
			role="search"
			onSubmit={(e) => {
				e.preventDefault();
				go(hrefWith("recordings", { search: text.trim() || undefined }));
			}}
		>
			<Search value={text} set={setText} label={w.search} />
			<Button type="submit">{w.find}</Button>
		</form>
	);
}

function Found({ search }: { search: string }): ReactElement {
	const w = useText().recordings;
	const { data, error, hasNextPage, isFetching, fetchNextPage, refetch } = useRecordings(customerSelector(useCustomer()), search);
	const outage = outageIn(useStatus().data?.problems);
	const pages = data?.pages ?? [];
	const rows = pages.flatMap((p) => p.recordings);
	const left = pages.at(-1)?.left ?? 0;
	const goesOn = hasNextPage && rows.length < (search === "" ? 1 : enoughFound) && error === null;
	useEffect(() => {
		if (goesOn && !isFetching) {
			void fetchNextPage();
		}
	}, [goesOn, isFetching, fetchNextPage, left]);
	const searching = search !== "" && (goesOn || isFetching);
	return (
		<>
			{error !== null && (outage ? <Outage problem={outage} again={() => void refetch()} /> : <Fault error={error} again={() => void refetch()} />)}
			<Unread pages={pages} />
			{rows.length > 0 && (
				<Card flush>
					<Table rows={rows} />
				</Card>
			)}
			{searching && <p role="status">{w.searching(left)}</p>}
			{search === "" && data === undefined && error === null && <Loading />}
			{rows.length === 0 && data !== undefined && !searching && !goesOn && error === null && (
				<Card>
					<Empty icon={page.icon} title={search === "" ? w.empty : w.notFound} action={search === "" && <a href={href("access")}>{w.toAccess}</a>}>
						{search === "" ? w.emptyHint : w.notFoundHint}
					</Empty>
				</Card>
			)}
			{pages[0] !== undefined && <p className="small dim">{pages[0].keptDays > 0 ? w.keptDays(pages[0].keptDays) : w.keptAsAudit}</p>}
			{hasNextPage && !searching && (
				<div>
					<Button disabled={isFetching} onClick={() => void fetchNextPage()}>
						{search === "" ? w.older(left) : w.searchOlder(left)}
					</Button>
				</div>
			)}
		</>
	);
}

/** Names the controllers that did not answer, and the recordings that could not be searched. */
function Unread({ pages }: { pages: ListRecordingsResponse[] }): ReactElement {
	const w = useText().recordings;
	const silent = [...new Set(pages.flatMap((p) => p.silent))];
	const unsearched = pages.flatMap((p) => p.unsearched);
	const [open, setOpen] = useState(false);
	return (
		<>
			{silent.length > 0 && (
				<Note tone="warn">
					<bdi>{w.silent(silent.join(", "))}</bdi>
				</Note>
			)}
			{unsearched.length > 0 && (
				<Note tone="warn">
					<details onToggle={(e) => setOpen(e.currentTarget.open)}>
						<summary>{w.unsearched(unsearched.length)}</summary>
						{open && <Table rows={unsearched} />}
					</details>
				</Note>
			)}
		</>
	);
}

function Table({ rows }: { rows: Recording[] }): ReactElement {
	const t = useText();
	const w = t.recordings;
	const language = useLanguage();
	const cells: Cell<Recording>[] = [
		{ header: w.started, cell: (r) => <a href={href("recordings", r.id)}>{dayAndMinute(Number(r.started), language)}</a> },
		{
			header: w.device,
			cell: (r) => (
				<>
					<Name>{r.device}</Name>
					<Matches recording={r} />
				</>
			),
		},
		{ header: w.technician, cell: (r) => <Name className="whole">{whoOf(r, w)}</Name> },
		{ header: w.kind, hide: "s", cell: (r) => word(w.kinds, r.kind) },
		{ header: w.length, hide: "s", look: "num nowrap", cell: (r) => lasted(Number(r.millis)) },
		{ header: t.common.reason, hide: "m", cell: (r) => <Name>{r.reason}</Name> },
		{ header: w.state, cell: (r) => <State recording={r} /> },
	];
	return <List rows={rows} id={(r) => r.id} cells={cells} />;
}

function Matches({ recording }: { recording: Recording }): ReactElement[] {
	return recording.matches.map((match, i) => (
		<a key={i} className="replay-match mono small" href={`${href("recordings", recording.id)}?at=${match.millis}`}>
			{lasted(Number(match.millis))} <bdi>{match.line}</bdi>
		</a>
	));
}
