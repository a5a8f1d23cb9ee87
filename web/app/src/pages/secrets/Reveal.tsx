import { type ReactElement, useState } from "react";
import { secretService } from "../../api/secrets";
import type { Secret } from "../../gen/secrets_pb";
import { Dialog } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { Command, Field, TextField } from "../../ui/parts";
import { Select, soleOf } from "../../ui/Select";
import { useText } from "./text";

/** Opens a secret, or passes a share of it on. The answer is in no cache, and goes with the dialog. */
export function Reveal({ me, secret, passing, close }: { me: string; secret: Secret; passing: boolean; close: () => void }): ReactElement {
	const { secrets: w, common } = useText();
	const others = secret.readers.filter((name) => name !== me);
	const [to, setTo] = useState(soleOf(others));
	const [reason, setReason] = useState("");
	const [shares, setShares] = useState("");
	const [text, setText] = useState<string>();
	const title = passing ? w.passTitle(secret.name) : w.openTitle(secret.name);
	if (text !== undefined) {
		return (
			<Dialog open close={close} title={title} className="revealed">
				{passing && <p>{w.passed(to ?? "")}</p>}
				<Command text={text} />
			</Dialog>
		);
	}
	let answered = false;
	const ask = async (): Promise<void> => {
		// A share may have been broken over several lines on its way.
		const request = { name: secret.name, reason, to, shares: shares.split(/\s(?=share:)/).filter((share) => share.trim() !== "") };
		setText((await (passing ? secretService.share(request) : secretService.open(request))).text);
		answered = true;
	};
	return (
		<FormDialog title={title} verb={passing ? w.pass : w.open} close={() => !answered && close()} submit={ask}>
			{passing && <Select label={w.to} value={to} set={setTo} options={others.map((name) => [name, name])} />}
			{!passing && secret.needs > 1 && (
				<Field label={w.shares} note={w.sharesNote(secret.needs - 1)}>
					{(id, noteId) => <textarea id={id} aria-describedby={noteId} className="input" rows={5} spellCheck={false} value={shares} onChange={(e) => setShares(e.target.value)} />}
				</Field>
			)}
			<TextField label={common.reason} note={w.recorded} value={reason} set={setReason} maxLength={200} />
		</FormDialog>
	);
}
