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
		revokeWhat: "Diese Person verliert sofort jeden Zugriff. Ihre Geräte bleiben im Mesh.",
		revoked: (name) => `${name} ist gesperrt`,
		keysWhat: "Ihr Techniker-Schlüssel ist auf diesem Gerät gespeichert und wird nur vom warren-Dienst verwendet. Der Browser sieht ihn nie.",
		inviteTechnician: "Techniker einladen",
		onlyAdminHere: "einziger Admin",
	},
};
