import { type ReactElement, useState } from "react";
import { problemOf } from "../api/fault";
import { useDevices } from "../api/queries";
import { useStore } from "../lib/store";
import { lasted } from "../lib/time";
import { figure } from "../lib/units";
import { type Text, useText } from "../text";
import { errorLine } from "../text/error";
import { inWords } from "../text/said";
import { Dialog } from "../ui/Dialog";
import { Icon } from "../ui/Icon";
import { Button, Fault, Name, Note } from "../ui/parts";
import { baseName, display } from "./path";
import { folderHref } from "./remote";
import { type LeftOut, type Transfer, transfers } from "./transfer";

/** How many of the entries that an upload has left out are named. */
const maxListed = 200;

/** The uploads and downloads of this tab, below every page. */
export function Transfers(): ReactElement | null {
	const t = useText();
	const all = useStore(transfers);
	const asking = all.findLast((x) => x.question !== undefined);
	const finished = all.filter((x) => !x.active);
	if (all.length === 0) {
		return null;
	}
	return (
		<section className="transfers" aria-label={t.files.transfers}>
			<ul>
				{all.map((x) => (
					<Row key={x.id} transfer={x} />
				))}
			</ul>
			{finished.length > 1 && (
				<Button slim look="plain" onClick={() => transfers.set(all.filter((x) => x.active))}>
					{t.files.clearFinished}
				</Button>
			)}
			{asking?.question && <Replace key={`${asking.id}:${asking.question.link === undefined}`} {...asking.question} cancel={() => asking.cancel()} />}
		</section>
	);
}

/** The first of some names, and how many follow. */
export const summary = (names: string[], t: Text): string => t.files.andMore(display(names[0] ?? ""), names.length - 1);

function Row({ transfer: x }: { transfer: Transfer }): ReactElement {
	const t = useText();
	const { remote, folder, direction, names } = x.job;
	const device = useDevices().data?.find((d) => d.id === remote.device)?.name ?? "";
	const name = summary(names, t);
	const size = (n: number): string => figure(n, "bytes", t.common.decimal);
	const total = Math.max(x.size, x.sent);
	return (
		<li>
			<div className="what">
				<Icon name={direction === "upload" ? "upload" : "save"} />
				<Name>{name}</Name>
				<a className="small" href={folderHref(remote, folder)}>
					<Name>{`${device}:${display(folder)}`}</Name>
				</a>
			</div>
			<div className="how small num">
				{x.phase === "running" && (
					<>
						<progress aria-label={name} max={total || 1} value={total > 0 ? x.sent : undefined} />
						{total > 0 && t.files.progress(size(x.sent), size(total))}
						{x.rate > 0 && ` · ${figure(x.rate, "rate", t.common.decimal)} · ${t.files.left(lasted(((total - x.sent) / x.rate) * 1000 + 999))}`}
					</>
				)}
				<span role="status">{statusOf(x, t)}</span>
				{(x.phase === "failed" || x.phase === "incomplete") && (
					<Button slim icon="refresh" onClick={() => x.retry()}>
						{t.common.again}
					</Button>
				)}
			</div>
			<Button slim look="plain" icon="close" aria-label={x.active ? t.files.cancel(name) : t.files.dismiss(name)} onClick={() => (x.active ? x.cancel() : x.dismiss())} />
			{x.phase === "failed" && (x.error instanceof DOMException ? <Note tone="bad">{t.files.unreadable}</Note> : <Fault error={x.error} />)}
			{!x.active && x.leftOut.length > 0 && <LeftOutList entries={x.leftOut} open={x.phase !== "done"} />}
			{x.job.filesOnly && (x.phase === "done" || x.phase === "incomplete") && <p className="more small dim">{t.files.filesOnly}</p>}
		</li>
	);
}

function statusOf(x: Transfer, t: Text): string {
	const { skipped, renamed } = x.deviations;
	if (x.phase === "running") {
		return "";
	}
	if (x.phase !== "done") {
		return x.missing > 0 && !x.active ? `${t.files.phase[x.phase]}: ${t.files.missing(x.missing)}` : t.files.phase[x.phase];
	}
	if (skipped + renamed > 0) {
		return t.files.archiveDiffers(skipped, renamed);
	}
	return x.leftOut.length > 0 ? t.files.skipped(x.leftOut.length) : t.files.done[x.job.direction];
}

/** Names what an upload has left out and why, with the failures first. */
function LeftOutList({ entries, open }: { entries: LeftOut[]; open: boolean }): ReactElement {
	const t = useText();
	const listed = [...entries.filter((e) => e.error !== undefined), ...entries.filter((e) => e.error === undefined)].slice(0, maxListed);
	const reasonOf = (error: unknown): string => {
		if (error === undefined) {
			return t.files.keptOnDevice;
		}
		return error instanceof DOMException ? t.files.unreadable : inWords(problemOf(error).said, errorLine(problemOf(error), t), t);
	};
	return (
		<details className="more small" open={open}>
			<summary>{t.files.leftOut}</summary>
			{listed.map(({ path, error }) => (
				<p key={path} className="file-path">
					<bdi>{display(path)}</bdi>: {reasonOf(error)}
				</p>
			))}
			{entries.length > listed.length && <p>{t.files.andMore("…", entries.length - listed.length)}</p>}
		</details>
	);
}

function Replace({ path, link, several, answer, cancel }: NonNullable<Transfer["question"]> & { cancel: () => void }): ReactElement {
	const t = useText();
	const [all, setAll] = useState(false);
	return (
		<Dialog
			open
			close={cancel}
			title={t.files.replaceTitle(display(baseName(path)))}
			footer={
				<>
					<Button onClick={cancel}>{t.common.cancel}</Button>
					{several && <Button onClick={() => answer({ replace: false, all })}>{t.files.skip}</Button>}
					<Button look="danger-main" onClick={() => answer({ replace: true, all })}>
						{t.files.replace}
					</Button>
				</>
			}
		>
			<p className="file-path">{link === undefined ? t.files.replaceWhat(display(path)) : t.files.replaceLink(display(path), display(link))}</p>
			{several && (
				<label className="check">
					<input type="checkbox" checked={all} onChange={(e) => setAll(e.target.checked)} />
					{link === undefined ? t.files.forAll : t.files.forAllLinks}
				</label>
			)}
		</Dialog>
	);
}
