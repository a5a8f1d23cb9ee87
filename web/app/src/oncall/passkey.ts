import { createClient } from "@connectrpc/connect";
import { currentBearer, expire, keepBearer } from "../api/bearer";
import { transport } from "../api/clients";
import { SignInService } from "../gen/passkey_pb";

const service = createClient(SignInService, transport);

// The numbers of ES256 and RS256 in COSE.
const algorithms = [-7, -257];

/** Makes a passkey with the token of a pairing link, and signs in. */
export async function pair(token: string): Promise<void> {
	await service.challenge({ pairingToken: token });
	const made = (await navigator.credentials.create({
		publicKey: {
			challenge: new TextEncoder().encode(token),
			rp: { name: "warren" },
			// The date tells this passkey from a removed one in the phone's list.
			user: { id: crypto.getRandomValues(new Uint8Array(16)), name: `warren ${new Date().toLocaleString()}`, displayName: location.hostname },
			pubKeyCredParams: algorithms.map((alg) => ({ type: "public-key", alg })),
			authenticatorSelection: { residentKey: "required", userVerification: "required" },
		},
	})) as PublicKeyCredential;
	const response = made.response as AuthenticatorAttestationResponse;
	const bearer = await service.register({
		id: new Uint8Array(made.rawId),
		clientData: new Uint8Array(response.clientDataJSON),
		authenticatorData: new Uint8Array(response.getAuthenticatorData()),
		publicKey: new Uint8Array(response.getPublicKey() ?? new ArrayBuffer(0)),
	});
	keepBearer(bearer.token, Number(bearer.expires));
	location.replace("#/alerts");
}

export async function signIn(): Promise<void> {
	const { challenge } = await service.challenge({});
	const chosen = (await navigator.credentials.get({ publicKey: { challenge: new Uint8Array(challenge), userVerification: "required" } })) as PublicKeyCredential;
	const response = chosen.response as AuthenticatorAssertionResponse;
	const bearer = await service.signIn({
		id: new Uint8Array(chosen.rawId),
		clientData: new Uint8Array(response.clientDataJSON),
		authenticatorData: new Uint8Array(response.authenticatorData),
		signature: new Uint8Array(response.signature),
	});
	keepBearer(bearer.token, Number(bearer.expires));
}

const unconfirmedKey = "warren.signOut.unconfirmed";

/** Whether the node has not confirmed the sign-out that has loaded this page. */
export const signOutUnconfirmed = sessionStorage.getItem(unconfirmedKey) !== null;
sessionStorage.removeItem(unconfirmedKey);

/** Ends the sign-in on the node. The tab forgets its bearer also if the node does not answer. */
export async function signOut(): Promise<void> {
	await service.signOut({ token: currentBearer() }, { timeoutMs: 10_000 }).catch(() => sessionStorage.setItem(unconfirmedKey, "true"));
	expire();
	location.reload(); // closes the terminals' connections
}
