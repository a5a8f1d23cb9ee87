import { e } from "../../text/de.plural";
import type { Words } from "./en";

export const de: Words = {
	overview: {
		healthy: "Alles funktioniert",
		notReady: "Der warren-Dienst startet",
		notKnown: "Der aktuelle Status ist unbekannt",
		healthySub: (online, total) =>
			total === 1
				? "Das ist bisher das einzige Gerät, das Sie erreichen können."
				: online === total
				? `Alle ${total} Geräte, die Sie erreichen können, sind online, und die Controller sind auf demselben Stand.`
				: `${online} von ${total} Geräten, die Sie erreichen können, sind online, und die Controller sind auf demselben Stand. Laptops dürfen ausgeschaltet sein.`,
		theirMachines: (online, total) => `Geräte dieses Kunden online: ${online} von ${total}.`,
		noMachines: "Dieser Kunde hat noch keine Geräte",
		asItWas: "Der warren-Dienst auf diesem Gerät antwortet nicht. Was Sie sehen, kann veraltet sein.",
		checked: "Geprüft",
		alsoWrong: "Weitere Probleme",
		next: "Nächste Schritte",
		meshHealth: "Zustand des Mesh",
		online: "Online:",
		kinds: { machines: "Geräten", agentless: "ohne Agent", sensor: "Sensoren", vm: "virtuellen Maschinen", controllers: "Controllern" },
		share: (online, total, kind) => `${online} von ${total} ${kind}`,
		checking: "Wird geprüft…",
		checksUnknown: "Die Prüfungen waren nicht möglich",
		checksFailed: (n) => `${n} ${n === 1 ? "Prüfung" : "Prüfungen"} nicht bestanden`,
		approveJobs: (n) => `${n} ${n === 1 ? "Job" : "Jobs"} prüfen`,
		approveJobsHint: "Die Richtlinie verlangt die zweite Signatur eines Admins.",
		decideProposals: (n) => `Über ${n} ${n === 1 ? "vorgeschlagenen Job" : "vorgeschlagene Jobs"} entscheiden`,
		decideProposalsHint: "Nichts läuft, bevor jemand signiert.",
		approveThem: (n) => `${n} ${n === 1 ? "Gerät" : "Geräte"} genehmigen`,
		approveHint: "Vergleichen Sie die sechs Wörter, bevor ein Gerät beitritt.",
		inviteFirst: "Laden Sie Ihr erstes Gerät ein",
		inviteHint: "Link erstellen, auf dem Gerät öffnen, sechs Wörter vergleichen.",
		openTerminal: "Terminal öffnen",
		openHint: (name) => `${name} ist online.`,
		quiet: "Im Moment ist nichts zu tun.",
		recent: "Letzte Aktivitäten",
		allAudit: "Zum Protokoll",
		revision: "Revision",
		checks: "Prüfungen",
		allChecksOk: (n) => `Alle ${n} Prüfungen bestanden`,
		otherChecksOk: (n) => `Die anderen ${n} Prüfungen bestanden`,
	},
	mine: {
		title: "Ihr Zugriff",
		none: "Sie haben noch keinen Zugriff",
		noneHint: "Noch hat Ihnen niemand Zugriff auf ein Gerät gegeben. Wenden Sie sich an einen Admin.",
		more: (n) => `${n} weitere auf der Seite „Geräte“`,
	},
	fleet: {
		connected: "Dieses Gerät ist verbunden",
		online: "Online",
		offline: "Offline",
		unknown: "Unbekannt",
		alertCount: "Alarme",
		by: {
			site: "Zustand nach Standort",
			customer: "Zustand nach Kunde",
		},
		noneIdle: "Kein erreichbares Gerät liegt im Mittel unter 50 % CPU.",
	},
	agentless: {
		yours: (n) => `Sie haben Zugriff auf ${n} Gerät${e(n)} ohne Agent`,
		begin: "Switch, Drucker oder Dienst überwachen",
		beginHint: "Fügen Sie eine Quelle für das hinzu, worauf warren nicht laufen kann.",
	},
	hosts: {
		yours: (n) => `Sie haben Zugriff auf ${n} ${n === 1 ? "Host" : "Hosts"} im LAN`,
	},
};
