import type { Words } from "./en";

export const de: Words = {
	onCall: {
		signIn: {
			title: "Bereitschaft",
			what: "Melden Sie sich mit dem gekoppelten Passkey an. Dieser Tab bleibt dann eine Stunde lang angemeldet.",
			verb: "Mit Passkey anmelden",
			refused: "Dieser Passkey wurde nicht angenommen. Versuchen Sie es noch einmal. Wurde er entfernt, führen Sie warren console pair auf Ihrem Gerät aus.",
		},
		pair: {
			title: "Dieses Handy koppeln",
			what: "Es entsteht ein Passkey, den Ihre Bildschirmsperre schützt. Damit bearbeiten Sie Alarme und Tickets und öffnen Terminals. Speichern Sie die nächste Seite als Lesezeichen.",
			verb: "Passkey erstellen",
			refused: "Dieser Link wurde schon benutzt oder ist abgelaufen. Einen neuen erhalten Sie mit warren console pair.",
		},
		noPasskey:
			"Der Browser hat keinen Passkey geliefert. Versuchen Sie es noch einmal, und bestätigen Sie mit Ihrer Bildschirmsperre. Passkeys brauchen eine Bildschirmsperre und ein vertrauenswürdiges Zertifikat und funktionieren in anderen Apps nicht immer.",
		signedOut: "Sie sind abgemeldet, weil die Stunde vorbei ist oder der Passkey abgemeldet oder entfernt wurde.",
		signOut: "Abmelden",
		signOutUnconfirmed:
			"Dieser Tab ist abgemeldet, aber Ihr Gerät hat das nicht bestätigt. Die Anmeldung kann deshalb bis zum Ende ihrer Stunde gelten. Um sie zu beenden, melden Sie sich an und wieder ab, oder entfernen Sie den Passkey auf Ihrem Gerät.",
		lost: "Ihr Gerät ist nicht erreichbar, diese Seite kann also veraltet sein. Das Gerät, der Ingress oder Ihr Netz ist ausgefallen.",
		onlyLocal: "Diese Seite öffnet sich nur in der Konsole auf Ihrem Gerät",
		showSilences: "Stummschaltungen und Wartungen zeigen",
		allAlerts: "Alle aktiven Alarme",
		unknownAlert: "Dieser Alarm steht nicht in der Liste. Er ist vielleicht lange vorbei oder betrifft ein Gerät, das Sie nicht sehen dürfen.",
	},
};
