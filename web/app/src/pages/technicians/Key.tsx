import { type ReactElement, useState } from "react";
import { keys } from "../../api/keys";
import { refresh, usePolled } from "../../api/polled";
import type { Technician } from "../../gen/local_pb";
import { useNow } from "../../lib/clock";
import { useLanguage } from "../../lib/settings";
import { dayAndMinute } from "../../lib/time";
import { askToUnlock } from "../../lib/unlock";
import { useKeyText } from "../../text/key";
import { Answer } from "../../ui/Answer";
import { FormDialog } from "../../ui/FormDialog";
import type { Cell } from "../../ui/List";
import { Badge, Button, Card, Note, TextField } from "../../ui/parts";
import { complain, say } from "../../ui/toast";

type Change = "set" | "change" | "remove";

/** The passphrase of the key on this machine. */
export function OwnKey({ admin }: { admin: boolean }): ReactElement {
	const t = useKeyText();
	const language = useLanguage();
	const state = usePolled(["key"], (call) => keys.get({}, call), { every: 30_000 });
	const [change, setChange] = useState<Change>();
	const lock = (): void => void keys.lock({}).then(() => refresh("key"), complain);
	return (
		<Card title={t.key.title}>
			<Answer of={state} rows={1}>
				{(key) => (
					<div className="stack">
						<p>{!key.hasPassphrase ? t.key.none : key.locked ? t.key.locked : t.key.open(dayAndMinute(Number(key.until) * 1000, language))}</p>
						<div className="tags">
							{key.hasPassphrase && (key.locked ? <Button onClick={() => void askToUnlock()}>{t.key.unlock}</Button> : <Button onClick={lock}>{t.key.lock}</Button>)}
							{(key.hasPassphrase ? (["change", "remove"] as const) : (["set"] as const)).map((c) => (
								<Button key={c} onClick={() => setChange(c)}>
									{t.key[c]}
								</Button>
							))}
						</div>
						{admin && <p className="small dim">{t.key.ownWord}</p>}
					</div>
				)}
			</Answer>
			{change && <PassphraseDialog change={change} close={() => setChange(undefined)} />}
		</Card>
	);
}

function PassphraseDialog({ change, close }: { change: Change; close: () => void }): ReactElement {
	const t = useKeyText();
	const [passphrase, setPassphrase] = useState("");
	const [next, setNext] = useState("");
	const [again, setAgain] = useState("");
	const submit = async (): Promise<void> => {
		if ((await keys.setPassphrase({ passphrase, next })).untold) {
			say(t.key.untold);
		}
		void refresh("key");
	};
	const incomplete = (change !== "set" && passphrase === "") || (change !== "remove" && (next === "" || next !== again));
	return (
		<FormDialog title={t.key[change]} verb={t.key.save} close={close} submit={submit} waiting={incomplete}>
			{change !== "set" && <TextField type="password" label={t.key.present} value={passphrase} set={setPassphrase} autoFocus />}
			{change === "remove" ? (
				<Note tone="warn">{t.key.none}</Note>
			) : (
				<>
					<TextField type="password" label={t.key.next} note={t.key.nextNote} value={next} set={setNext} minLength={8} autoFocus={change === "set"} />
					<TextField type="password" label={t.key.repeat} value={again} set={setAgain} />
					{again.length >= next.length && again !== next && <Note tone="warn">{t.key.differ}</Note>}
				</>
			)}
		</FormDialog>
	);
}

/** The column that shows admins whose key has a passphrase. */
export function usePassphraseCells(admin: boolean): Cell<Technician>[] {
	const t = useKeyText();
	const { data, error } = usePolled(["key", "all"], (call) => keys.list({}, call), { every: 30_000, enabled: admin });
	const cell = (x: Technician): ReactElement | null => {
		const word = data === undefined || error !== undefined ? "unknown" : data.technicians.includes(x.name) ? "set" : "none";
		return x.revoked ? null : <Badge tone={word === "none" ? "warn" : ""}>{t.key.said[word]}</Badge>;
	};
	return admin ? [{ header: t.key.passphrase, cell }] : [];
}

/** When the access of somebody who was let in for a time ends. */
export function Until({ of }: { of: Technician }): ReactElement | null {
	const t = useKeyText();
	const language = useLanguage();
	const now = useNow(10_000);
	const end = Number(of.until) * 1000;
	if (end === 0 || of.revoked) {
		return null;
	}
	return end > now ? <Badge>{t.key.until(dayAndMinute(end, language))}</Badge> : <Badge tone="warn">{t.key.ended(dayAndMinute(end, language))}</Badge>;
}
