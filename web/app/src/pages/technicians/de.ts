import type { Words } from "./en";

export const de: Words = {
	technicians: {
		sub: "Die Personen, die in diesem Mesh arbeiten.",
		all: "Techniker",
		rights: "Wer was darf",
		leftOut: (n) => `Nicht angezeigt: ${n} Techniker ohne Zugriff auf diesen Kunden.`,
		key: "Schlüssel",
		node: "Gerät",
		revokeTitle: (name) => `${name} sperren?`,
		revokeWhat: "Diese Person verliert sofort jeden Zugriff.",
		revokeMachine: (machine) => `Auch ${machine} sperren, das Gerät, von dem aus diese Person arbeitet`,
		machineStays: (machine, why) => `${machine}, das Gerät, von dem aus diese Person arbeitet, bleibt im Mesh${why}. Sie können es auf seiner eigenen Seite sperren.`,
		staysBecause: {
			controller: ", weil es ein Controller ist",
			gateway: ", weil es ein Gateway ist",
			store: ", weil es ein Speicher für Backups ist",
		},
		revoked: (name) => `${name} ist gesperrt`,
		keysWhat: "Ihr Techniker-Schlüssel ist auf diesem Gerät gespeichert und wird nur vom warren-Dienst verwendet. Der Browser sieht ihn nie.",
		inviteTechnician: "Techniker einladen",
		onlyAdminHere: "einziger Admin",
	},
};
