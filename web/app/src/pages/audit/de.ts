import type { Words } from "./en";

export const de: Words = {
	audit: {
		title: "Protokoll",
		sub: "Wer wann was getan hat. Niemand kann es unbemerkt umschreiben.",
		filter: "Ereignis, Person, Gerät, Grund…",
		export: (n) => `${n} ${n === 1 ? "Eintrag" : "Einträge"} exportieren`,
		verify: "Prüfen",
		verifying: "Wird geprüft…",
		verified: (size, by) => `Alle ${size} Einträge sind unversehrt, laut ${by} und diesem Gerät.`,
		compared: (checkpoints, devices, notes) =>
			`Verglichen mit ${checkpoints === 1 ? "1 Prüfpunkt" : `${checkpoints} Prüfpunkten`} auf diesem Gerät und ${notes === 1 ? "1 Eintrag" : `${notes} Einträgen`}, signiert von ${devices === 1 ? "1 Gerät" : `${devices} Geräten`}.`,
		findings: (n) => (n === 1 ? "1 Widerspruch gefunden" : `${n} Widersprüche gefunden`),
		excerpt: "Die Einträge der Kunden, die Sie verwalten. Ein Controller wählt sie aus, und nur ein Admin kann das Protokoll prüfen.",
		adminsOnly: "Nur Admins können das Protokoll lesen",
		adminsOnlyHint: "Wer einen Kunden verwaltet, liest dessen Einträge. Ihre aktiven Sitzungen finden Sie auf der Seite „Sitzungen“.",
		emptyHint: "Es beginnt, wenn ein Mesh erstellt wird.",
		act: "Ereignis",
		target: "Betrifft",
		table: "Einträge des Protokolls, die neuesten zuerst",
		newest: (n) => `Die neuesten ${n} Einträge. Alle zeigt: warren audit`,
		record: (n) => `Eintrag ${n}`,
		root: "Root-Hash",
		person: "Person",
		allPeople: "Alle Personen",
		machine: "Gerät",
		allMachines: "Alle Geräte",
		hashesOnly: (n) => `Ältere Einträge, die das Protokoll nicht mehr enthält: ${n}. Routine-Einträge entfallen zuerst, die übrigen nach einem Jahr.`,
		allActs: "Alle Ereignisse",
		missing: (n) => `${n === 1 ? "1 früherer Eintrag" : `${n} frühere Einträge`} dieses Geräts ${n === 1 ? "ist" : "sind"} nie angekommen.`,
	},
};
