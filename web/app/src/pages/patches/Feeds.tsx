import { Fragment, type ReactElement, useState } from "react";
import { feeds as feedService } from "../../api/patches";
import { refresh, usePolled } from "../../api/polled";
import type { Feed, VulnerabilityReport } from "../../gen/vulnerability_pb";
import { useAct } from "../../lib/act";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Confirm } from "../../ui/Dialog";
import { Button, Empty, Fault, Name, Note, Time } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { page } from "./page";
import { useJobText } from "./text";

/** What the page says while the mesh has no feed of advisories. */
export function NoFeeds({ mayFetch }: { mayFetch: boolean }): ReactElement {
	const w = useJobText().vulnerabilities;
	const list = usePolled(["vulnerabilities", "feeds"], (call) => feedService.list({}, call), { every: 5000 });
	const { busy, error, run } = useAct();
	const startFetching = async (): Promise<void> => {
		await feedService.set({ fetch: true });
		await refresh("vulnerabilities");
	};
	const button = (
		<Button look="main" disabled={busy} onClick={() => void run(startFetching)}>
			{w.startFetching}
		</Button>
	);
	return (
		<Answer of={list}>
			{({ feeds, settings }) => (
				<>
					{error !== null && <Fault error={error} />}
					<FeedTroubles feeds={feeds.filter((f) => f.error !== "")} />
					{settings?.fetch ? (
						<Empty icon={page.icon} title={w.noFeeds}>
							{w.fetching}
						</Empty>
					) : (
						<Empty icon={page.icon} title={w.noFeeds} action={mayFetch && button}>
							{mayFetch ? w.aboutFetching : w.askAdmin}
						</Empty>
					)}
				</>
			)}
		</Answer>
	);
}

/** Says how old the feeds are that a report's machines need, and what no feed covers. */
export function FeedAges({ report }: { report: VulnerabilityReport }): ReactElement {
	const w = useJobText().vulnerabilities;
	const needed = new Set(["kev", "epss", ...report.machines.map((m) => m.feed)]);
	const feeds = report.feeds.filter((f) => needed.has(f.name));
	const held = feeds.filter((f) => f.asOf > 0n);
	const partlyChecked = report.machines.filter((m) => m.uncheckedPackages.length > 0).length;
	return (
		<>
			{!held.some((f) => f.name === "kev") && <Note tone="warn">{w.noKev}</Note>}
			<FeedTroubles feeds={feeds.filter((f) => f.stale || f.error !== "")} />
			<p className="dim small">
				{held.map((f) => (
					<Fragment key={f.name}>
						{word(w.feeds, f.name)}: <Time ms={Number(f.asOf)} /> ·{" "}
					</Fragment>
				))}
				{w.notChecked} {partlyChecked > 0 && w.partlyChecked(partlyChecked)}
			</p>
		</>
	);
}

/** The button by which an admin removes one of the feeds that the controllers hold. */
export function RemoveFeed({ feeds }: { feeds: Feed[] }): ReactElement | null {
	const w = useJobText().vulnerabilities;
	const [name, setName] = useState<string>();
	const held = feeds.filter((f) => f.asOf > 0n);
	if (held.length === 0) {
		return null;
	}
	const remove = async (): Promise<void> => {
		await feedService.remove({ name });
		await refresh("vulnerabilities");
	};
	return (
		<>
			<Button onClick={() => setName(held[0]?.name)}>{w.removeFeed}</Button>
			{name !== undefined && (
				<Confirm open close={() => setName(undefined)} title={w.removeFeed} verb={w.removeNamedFeed(word(w.feeds, name))} danger act={remove}>
					<Select label={w.feed} value={name} set={setName} options={held.map((f) => [f.name, word(w.feeds, f.name)])} />
					<p>{w.removeFeedWhat}</p>
				</Confirm>
			)}
		</>
	);
}

function FeedTroubles({ feeds }: { feeds: Feed[] }): ReactElement | null {
	const w = useJobText().vulnerabilities;
	if (feeds.length === 0) {
		return null;
	}
	return (
		<Note tone="warn">
			{feeds.map((f) => (
				<div key={f.name}>
					{f.error === "" ? w.feedStale(word(w.feeds, f.name)) : w.feedFailed(word(w.feeds, f.name))} <Name className="whole">{f.error}</Name>
				</div>
			))}
		</Note>
	);
}
