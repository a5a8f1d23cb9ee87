import { type ReactElement, useEffect, useRef, useState } from "react";
import { refreshCustomers } from "../api/customers";
import { offboarding } from "../api/offboarding";
import { recordingService } from "../api/recordings";
import type { CustomerExport, Offboarding } from "../gen/offboarding_pb";
import { Check } from "../jobs/fields";
import { useAct } from "../lib/act";
import { setCustomer } from "../lib/customer";
import { download } from "../lib/download";
import { go, href } from "../lib/router";
import { useText } from "../text";
import { useMutedWords } from "../text/muted";
import { useOffboardText } from "../text/offboard";
import { Dialog } from "./Dialog";
import { Facts } from "./Facts";
import { Meter } from "./Meter";
import { Noted } from "./Noted";
import { Button, Fault, Loading, Note, TextField } from "./parts";
import { say } from "./toast";

const mostNames = 12;

/** Shows what of a customer would end, has the export saved, and then ends it step by step. */
export function OffboardDialog({ customer, close }: { customer: string; close: () => void }): ReactElement {
	const t = useText();
	const w = useOffboardText();
	const { busy, error, run } = useAct();
	const [plan, setPlan] = useState<Offboarding>();
	const [saved, setSaved] = useState<CustomerExport>();
	const [typed, setTyped] = useState("");
	const [ended, setEnded] = useState<number>();
	// A browser may block a download without a word, so nothing ends until the admin has confirmed the latest archive.
	const [archive, setArchive] = useState<{ name: string; zip: Blob; confirmed: boolean }>();
	const [paused, setPaused] = useState(false);
	const [unsaved, setUnsaved] = useState(false);
	const [discardUnsaved, setDiscardUnsaved] = useState(false);
	const savedRecordings = useRef<bigint[]>([]);
	const preview = async (): Promise<void> => setPlan(await offboarding.preview({ customer }));
	useEffect(() => void run(preview), []);

	const begun = plan !== undefined && plan.offboarding > 0n && plan.offboarded === 0n;
	/** Has the recordings saved that are new or have grown since the last call, and tells whether there were any. */
	const saveRecordings = async (code: string): Promise<boolean> => {
		const parts: Blob[] = [];
		let described: bigint[] = [];
		try {
			for await (const part of recordingService.archive({ customer: code, saved: savedRecordings.current, discardUnsaved })) {
				parts.push(new Blob([part.zip.slice()]));
				described = part.saved;
			}
		} catch (failed) {
			setUnsaved(true);
			throw failed;
		}
		if (parts.length > 0) {
			const name = `${code}-recordings-${new Date().toISOString().slice(0, 19).replace("T", "-").replaceAll(":", "")}.zip`;
			const zip = new Blob(parts);
			download(name, zip);
			savedRecordings.current = savedRecordings.current.concat(described);
			setArchive({ name, zip, confirmed: false });
		}
		return parts.length > 0;
	};
	const save = async ({ code }: Offboarding): Promise<void> => {
		const made = await offboarding.export({ customer });
		download(`${made.name}.zip`, made.archive);
		setSaved(made);
		savedRecordings.current = [];
		setArchive(undefined);
		await saveRecordings(code);
	};
	const end = async ({ code, name, shown }: Offboarding): Promise<void> => {
		try {
			setEnded(0);
			setPaused(false);
			let step: Offboarding | undefined;
			do {
				// Sessions go on until their grants or machines have ended.
				if (await saveRecordings(code)) {
					setEnded(undefined);
					setPaused(true);
					return step && (await preview());
				}
				step = await offboarding.end({ customer: code, ...(step ? { from: step.next } : { shown }) });
				const length = step.items.length;
				setEnded((n = 0) => n + length);
			} while (step.next > 0);
			say(`${w.done(name)} ${w.installed}`);
			leave();
			setCustomer("");
			go(href("customers"));
		} catch (failed) {
			// What is there now has to be seen, and unless the offboarding has begun, exported anew.
			setEnded(undefined);
			setSaved(undefined);
			await preview().catch(() => undefined);
			throw failed;
		}
	};
	const leave = (): void => {
		close();
		void refreshCustomers();
	};
	return (
		<Dialog
			open
			sticky={busy}
			disposable
			close={leave}
			title={<bdi>{w.title(plan?.name ?? customer)}</bdi>}
			footer={
				<>
					<Button disabled={busy && ended !== undefined} onClick={leave}>{t.common.cancel}</Button>
					<Button look="danger-main" disabled={busy || plan === undefined || typed.trim() !== plan.code || !(saved || begun) || archive?.confirmed === false} onClick={() => plan && void run(() => end(plan))}>
						{w.verb}
					</Button>
				</>
			}
		>
			{plan === undefined ? (
				error === null && <Loading />
			) : (
				<>
					<Ending plan={plan} />
					{begun ? (
						<Note>{error === null ? w.begun : w.interrupted}</Note>
					) : (
						<>
							<p>{saved ? w.saved(`${saved.name}.zip`) : w.first}</p>
							<div className="bar">
								<Button icon="save" disabled={busy} onClick={() => void run(() => save(plan))}>
									{w.save}
								</Button>
								{saved && saved.report.length > 0 && <Button onClick={() => download(`${saved.name}.html`, saved.report)}>{w.report}</Button>}
							</div>
						</>
					)}
					{paused && <Note tone="warn">{t.recordingsArchive.waits}</Note>}
					{archive && (
						<>
							<p>{w.savedRecordings(archive.name)}</p>
							<div className="bar">
								<Button icon="save" onClick={() => download(archive.name, archive.zip)}>
									{t.recordingsArchive.again}
								</Button>
							</div>
							<Check label={t.recordingsArchive.have} checked={archive.confirmed} set={(confirmed) => setArchive({ ...archive, confirmed })} />
						</>
					)}
					{unsaved && <Check label={w.discardUnsaved} checked={discardUnsaved} set={setDiscardUnsaved} />}
					<TextField label={w.confirm(plan.code)} disabled={busy} value={typed} set={setTyped} />
					{ended !== undefined && (
						<div className="bar" role="status">
							<Meter ratio={ended / Math.max(plan.items.length, 1)} tone="accent" /> {w.progress(ended, Math.max(ended, plan.items.length))}
						</div>
					)}
				</>
			)}
			{plan && <Noted title={w.stays} items={plan.left} />}
			{error !== null && <Fault error={error} again={plan ? undefined : () => void run(preview)} />}
		</Dialog>
	);
}

function Ending({ plan }: { plan: Offboarding }): ReactElement {
	const t = useText();
	const w = useOffboardText();
	const [all, setAll] = useState(false);
	const muted = useMutedWords();
	const nameOf = (it: Offboarding["items"][number]): string => {
		const notes = [muted(it), w.notes[it.note]].filter(Boolean);
		return notes.length === 0 ? it.name : `${it.name} (${notes.join(". ")})`;
	};
	const kinds = [...new Set(plan.items.map((it) => it.kind))].map((kind) => ({
		label: w.kinds[kind] ?? kind,
		names: plan.items.filter((it) => it.kind === kind).map(nameOf),
	}));
	const hidden = all ? 0 : kinds.reduce((n, { names }) => n + Math.max(names.length - mostNames, 0), 0);
	return (
		<>
			<p>{kinds.length === 0 ? w.nothing : w.ends}</p>
			<Facts list={kinds.map(({ label, names }) => [`${label} (${names.length})`, (all ? names : names.slice(0, mostNames)).join(", ")])} />
			{hidden > 0 && (
				<div>
					<Button slim look="plain" onClick={() => setAll(true)}>
						{t.edit.more(hidden)}
					</Button>
				</div>
			)}
		</>
	);
}
