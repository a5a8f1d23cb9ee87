export const en = {
	onCall: {
		signIn: {
			title: "On call",
			what: "Sign in with the passkey that you have paired. This tab then stays signed in for an hour.",
			verb: "Sign in with a passkey",
			refused: "This passkey was not accepted. Try again. If it was removed, run warren console pair on your machine.",
		},
		pair: {
			title: "Pair this phone",
			what: "This makes a passkey, which your screen lock protects. With it you can handle alerts and tickets, and open terminals. Bookmark the next page.",
			verb: "Make a passkey",
			refused: "This link was already used, or has expired. Run warren console pair for a new one.",
		},
		noPasskey: "The browser gave no passkey. Try again, and confirm with your screen lock. Passkeys need a screen lock and a trusted certificate, and may not work inside another app.",
		signedOut: "You are signed out, because the hour is over, or the passkey was signed out or removed.",
		signOut: "Sign out",
		signOutUnconfirmed: "This tab is signed out, but your machine has not confirmed it, so the sign-in may last out its hour. To end it, sign in and out again, or remove the passkey on your machine.",
		lost: "Your machine cannot be reached, so this page may be out of date. The machine, the ingress or your network is down.",
		onlyLocal: "This page opens only in the console on your machine",
		showSilences: "Show silences and maintenance",
		allAlerts: "All alerts that fire",
		unknownAlert: "This alert is not listed. It may have ended long ago, or be about a machine that you may not read.",
	},
};

export type Words = typeof en;
