import type { CallOptions } from "@connectrpc/connect";
import { type ReactElement, useEffect, useState } from "react";
import type { Failure, Progress } from "../../gen/snapshots_pb";
import { useAct } from "../../lib/act";
import { figure } from "../../lib/units";
import { word } from "../../text/word";
import { Dialog } from "../../ui/Dialog";
import { Button, Fault, Name, Note } from "../../ui/parts";
import { useWorkText } from "../../work/text";
import { follow } from "./service";
import { useText } from "./text";

export interface Task {
	title: string;
	open: (call: CallOptions) => AsyncIterable<Progress>;
	/** What to say when it has gone well, given the size and the number of files. */
	done: (size: string, files: number) => string;
}

/** Does a task and shows its progress and result. Closing it ends the call. */
export function Work({ task, close }: { task: Task; close: () => void }): ReactElement {
	const { backupStates } = useWorkText().work;
	const t = useText();
	const w = t.backups;
	const [last, setLast] = useState<Progress>();
	const [failures, setFailures] = useState<Failure[]>([]);
	const { error, run } = useAct();
	useEffect(() => {
		const left = new AbortController();
		const all: Failure[] = [];
		const heard = (progress: Progress): void => {
			all.push(...progress.failures);
			setLast(progress);
			if (progress.state !== "") {
				setFailures(all);
			}
		};
		void run(() => follow(() => task.open({ signal: left.signal }), heard));
		return () => left.abort();
	}, [task, run]);
	const running = !last?.state && error === null;
	return (
		<Dialog open sticky={running} close={close} title={task.title} footer={<Button onClick={close}>{running ? t.common.cancel : w.done}</Button>}>
			{running && <Advance progress={last} label={task.title} />}
			{running && <p className="dim small">{w.stay}</p>}
			<div role="status">
				{last?.state && (
					<Note tone={last.state === "failed" ? "bad" : last.state === "ok" && last.reason === "" ? "ok" : "warn"}>
						{last.state === "ok" ? task.done(figure(last.bytes, "bytes", t.common.decimal), Number(last.files)) : <strong>{word(backupStates, last.state)}</strong>}
						{last.skipped > 0n && <div>{w.skipped(Number(last.skipped))}</div>}
						<div>
							<Name className="whole">{last.reason}</Name>
						</div>
					</Note>
				)}
			</div>
			{failures.length > 0 && (
				<div>
					<strong>{w.notRestored(failures.length)}</strong>
					<div className="pasted small" tabIndex={0}>
						<Name className="whole">{failures.map((f) => `${f.path}: ${f.reason}`).join("\n")}</Name>
					</div>
				</div>
			)}
			{error !== null && <Fault error={error} />}
		</Dialog>
	);
}

/** A bar that moves to and fro until the total is known. */
export function Advance({ progress, label }: { progress: Progress | undefined; label: string }): ReactElement {
	const t = useText();
	const [done, total] = [Number(progress?.bytes ?? 0), Number(progress?.totalBytes ?? 0)];
	const size = (n: number): string => figure(n, "bytes", t.common.decimal);
	return (
		<div>
			<progress className="backup-progress" aria-label={label} max={total || 1} value={total > 0 ? done : undefined} />
			<p className="dim small">{total > 0 ? t.backups.soFar(size(done), size(total)) : done > 0 ? size(done) : progress?.reason || t.backups.working}</p>
		</div>
	);
}
