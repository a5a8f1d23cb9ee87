import type { Words } from "./en";

export const de: Words = {
	mesh: {
		title: "Mesh",
		controllers: "Controller",
		leader: "Leader",
		voter: "stimmberechtigt",
		noVote: "noch nicht stimmberechtigt",
		reachable: "erreichbar",
		unreachable: "nicht erreichbar",
		add: "Stimmrecht geben",
		remove: "Entfernen",
		removeTitle: (name) => `${name} aus den Controllern entfernen?`,
		removeWhat: (n) => `Danach ${n === 1 ? "ist noch 1 Controller" : `sind noch ${n} Controller`} stimmberechtigt. Das Gerät bleibt im Mesh, kann aber nicht wieder Controller werden.`,
		removed: (name) => `${name} ist kein Controller mehr`,
		added: (name) => `${name} ist jetzt stimmberechtigt`,
		controllersLeftOut: (n) => `Nicht angezeigt: ${n} Controller bei ${n === 1 ? "einem anderen" : "anderen"} Kunden.`,
		trust: "Identität",
		meshId: "Mesh-ID",
		meshIdNote: "Der Fingerabdruck dieses Mesh. Er ist auf allen seinen Geräten gleich.",
		backups: "Sicherungen",
		backupsWhat: "Mit einer Sicherung können Sie das Mesh wiederherstellen, wenn alle Controller verloren sind. Erstellen Sie sie auf einem Controller, und bewahren Sie sie woanders auf:",
		recoveryWhat: "Der Wiederherstellungsschlüssel wurde mit dem Mesh erstellt. Sie brauchen ihn, wenn ein Admin seine Passphrase vergisst, oder um einen Controller ohne den Schlüssel eines Admins wiederherzustellen. Bewahren Sie ihn auf Papier auf.",
		one: "Solange der einzige Controller ausgefallen ist, lässt sich nichts ändern. Laden Sie zwei weitere ein.",
		even: "Eine gerade Anzahl von Controllern verkraftet nicht mehr Ausfälle als einer weniger.",
		inviteController: "Controller einladen",
	},
};
