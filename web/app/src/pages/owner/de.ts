import { en } from "../../text/de.plural";
import type { Words } from "./en";

export const de: Words = {
	owner: {
		title: "Dieses Gerät gehört Ihnen",
		sub: (mesh) => `Es ist Mitglied im Mesh ${mesh}. Hier sehen Sie, wer was darauf darf, und können das Mesh jederzeit verlassen.`,
		now: "Gerade jetzt",
		nobody: "Niemand ist verbunden",
		nobodyHint: "Öffnet jemand eine Sitzung, erscheint sie sofort hier, und Sie können sie beenden.",
		who: "Wer was darf",
		whoNone: "Niemand darf etwas auf diesem Gerät. Andere Mitglieder sehen, ob es online ist.",
		log: "Letzte Aktivitäten",
		verbs: "Erlaubt",
		leaveTitle: "Mesh verlassen?",
		leaveCount: (n) =>
			`Dadurch werden die Schlüssel des Geräts endgültig gelöscht${n === 0 ? "" : `, ${n} aktive Sitzung${en(n)} beendet`} und der warren-Dienst angehalten. Um zurückzukommen, brauchen Sie eine neue Einladung.`,
		left: "Dieses Gerät hat das Mesh verlassen",
		leftHint: "Seine Schlüssel sind gelöscht, und warren läuft nicht mehr. Sie können diese Seite schließen.",
		logElsewhere: "Jede Sitzung steht im Protokoll des Mesh, signiert von diesem Gerät. Ein Admin kann es Ihnen zeigen.",
		logNone: "Noch keine Sitzungen aufgezeichnet.",
		stop: "Alle Sitzungen beenden",
		stopTitle: "Alle Sitzungen auf diesem Gerät beenden?",
		stopWhat: (n) => `Dadurch ende${n === 1 ? "t" : "n"} ${n} aktive Sitzung${en(n)} sofort.`,
		stopped: "Alle Sitzungen beendet",
		leave: "Mesh verlassen",
		leaveWhat: "Sie brauchen dafür niemandes Erlaubnis. Die Schlüssel des Geräts werden gelöscht, und andere Mitglieder erreichen es nicht mehr.",
		seen: "Was andere sehen",
		seenWhat:
			"Name, System, Version und Adressen des Geräts, und ob es online ist. Ihren Bildschirm nur, solange Sie zustimmen. Niemals Ihre Dateien, Ihre anderen Programme oder Ihren Internetverkehr.",
	},
	sharing: {
		title: "Systemangaben",
		question: "Diese Systemangaben teilen?",
		states: {
			notAsked: "Ihre Wahl",
			on: "geteilt",
			off: "nicht geteilt",
		},
		what: {
			notAsked: "Daran sehen Techniker, ob dieses Gerät aktuell und geschützt ist. Ohne Ihre Zustimmung wird nichts gesendet, und Sie können sie jederzeit zurücknehmen. Das ist die ganze Liste:",
			on: "Techniker mit Zugriff auf dieses Gerät sehen diese Angaben. Das ist die ganze Liste:",
			off: "Techniker sehen nur, dass Sie nichts teilen. Andernfalls wäre das die ganze Liste:",
		},
		share: "Teilen",
		decline: "Nicht teilen",
		stop: "Nicht mehr teilen",
		lastSent: "Zuletzt gesendet",
	},
};
