import { type ReactElement, useRef, useState } from "react";
import { keys } from "../api/keys";
import { refresh } from "../api/polled";
import { useKeyText } from "../text/key";
import { FormDialog } from "./FormDialog";
import { TextField } from "./parts";

/** Asks for the passphrase of the technician's key, and tells whether it was unlocked. */
export default function UnlockDialog({ done }: { done: (unlocked: boolean) => void }): ReactElement {
	const t = useKeyText();
	const [passphrase, setPassphrase] = useState("");
	const unlocked = useRef(false);
	const submit = async (): Promise<void> => {
		await keys.unlock({ passphrase });
		unlocked.current = true;
		void refresh("key");
	};
	return (
		<FormDialog disposable title={t.key.unlockTitle} verb={t.key.unlock} close={() => done(unlocked.current)} submit={submit} waiting={passphrase === ""}>
			<p>{t.key.unlockWhat}</p>
			<TextField type="password" label={t.key.passphrase} note={t.key.forgotten} value={passphrase} set={setPassphrase} autoFocus />
		</FormDialog>
	);
}
