import { type ReactElement, useState } from "react";
import { useDevices } from "../api/queries";
import { useStore } from "../lib/store";
import { lasted } from "../lib/time";
import { figure } from "../lib/units";
import { type Text, useText } from "../text";
import { Dialog } from "../ui/Dialog";
import { Icon } from "../ui/Icon";
import { Button, Fault, Name, Note } from "../ui/parts";
import { baseName, display } from "./path";
import { folderHref } from "./remote";
import { type Transfer, transfers } from "./transfer";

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
			{asking?.question && <Replace key={asking.id} {...asking.question} cancel={() => asking.cancel()} />}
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
				<span role="status">
					{x.phase === "done" ? (x.skipped > 0 ? t.files.skipped[direction](x.skipped) : t.files.done[direction]) : x.phase !== "running" && t.files.phase[x.phase]}
				</span>
				{x.phase === "failed" && (
					<Button slim icon="refresh" onClick={() => x.retry()}>
						{t.common.again}
					</Button>
				)}
			</div>
			<Button slim look="plain" icon="close" aria-label={x.active ? t.files.cancel(name) : t.files.dismiss(name)} onClick={() => (x.active ? x.cancel() : x.dismiss())} />
			{x.phase === "failed" && (x.error instanceof DOMException ? <Note tone="bad">{t.files.unreadable}</Note> : <Fault error={x.error} />)}
		</li>
	);
}

function Replace({ path, several, answer, cancel }: NonNullable<Transfer["question"]> & { cancel: () => void }): ReactElement {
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
			<p className="file-path">{t.files.replaceWhat(display(path))}</p>
			{several && (
				<label className="check">
					<input type="checkbox" checked={all} onChange={(e) => setAll(e.target.checked)} />
					{t.files.forAll}
				</label>
			)}
		</Dialog>
	);
}
