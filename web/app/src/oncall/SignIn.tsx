import { Code, ConnectError } from "@connectrpc/connect";
import type { ReactElement } from "react";
import { ends } from "../api/bearer";
import { useAct } from "../lib/act";
import { useNow } from "../lib/clock";
import { useStore } from "../lib/store";
import { Mark } from "../ui/Icon";
import { Button, Fault, Note } from "../ui/parts";
import { pair, signIn, signOutUnconfirmed } from "./passkey";
import { useText } from "./text";

/** Signs in, or pairs this phone if there is the token of a link. */
export function SignIn({ token, expired }: { token: string | undefined; expired: boolean }): ReactElement {
	const w = useText().onCall;
	const { busy, error, run } = useAct();
	const words = token === undefined ? w.signIn : w.pair;
	return (
		<main className="alone">
			<div className="card gate">
				<Mark size={36} />
				<h1>{words.title}</h1>
				{expired && <Note tone="warn">{w.signedOut}</Note>}
				{signOutUnconfirmed && !expired && <Note tone="bad">{w.signOutUnconfirmed}</Note>}
				<p>{words.what}</p>
				<Button look="main" disabled={busy} onClick={() => void run(() => (token === undefined ? signIn() : pair(token)))}>
					{words.verb}
				</Button>
				{error !== null && <Refusal error={error} refused={words.refused} />}
			</div>
		</main>
	);
}

function Refusal({ error, refused }: { error: unknown; refused: string }): ReactElement {
	const w = useText().onCall;
	if (!(error instanceof ConnectError)) {
		return <Note tone="bad">{w.noPasskey}</Note>;
	}
	// The service is gone while there is neither a passkey nor a link.
	return [Code.PermissionDenied, Code.Unimplemented].includes(error.code) ? <Note tone="bad">{refused}</Note> : <Fault error={error} />;
}

/** Offers a new sign-in during the last minutes, so that terminals stay connected. */
export function Ending(): ReactElement | null {
	const t = useText();
	const { busy, error, run } = useAct();
	const minutes = Math.ceil((useStore(ends) - useNow(10_000)) / 60_000);
	if (minutes > 10 || minutes <= 0) {
		return null;
	}
	return (
		<>
			<div className="banner" role="status">
				{t.gate.ending(minutes)}
				<Button slim disabled={busy} onClick={() => void run(signIn)}>
					{t.gate.stay}
				</Button>
			</div>
			{error !== null && <Refusal error={error} refused={t.onCall.signIn.refused} />}
		</>
	);
}
