import { are } from "../../text/de.jobs";
import type { Words } from "./en";

const machines = (n: number): string => `${n} ${n === 1 ? "Gerät" : "Geräte"}`;
const onMachines = (n: number): string => `${n} ${n === 1 ? "Gerät" : "Geräten"}`;

export const de: Words = {
	patches: {
		sub: "Welche Updates wo ausstehen und was installiert wurde.",
		tabs: { machines: "Nach Gerät", updates: "Nach Update", programs: "Programme", history: "Verlauf" },
		filter: "Filtern…",
		security: "Sicherheit",
		urgency: "Dringlichkeit",
		urgencies: { critical: "Kritisch", high: "Hoch", medium: "Mittel", low: "Niedrig" },
		where: "Steht aus auf",
		lists: "Zuletzt geprüft",
		rebootRequired: "Neustart nötig",
		stale: "seit einer Woche ungeprüft",
		oldKernels: (n) => `${n} ${n === 1 ? "alter" : "alte"} Kernel`,
		installAll: (n) => `Alle aktualisieren (${n})`,
		schedule: "Updates planen",
		installChosen: (n) => `Auswahl aktualisieren (${n})`,
		noAccess: (n) => `${machines(n)} ohne Ihren Zugriff ${are(n)} nicht aufgeführt.`,
		doubtful: (n) => `Es kann mehr ausstehen: Auf ${onMachines(n)} fehlt die Liste der Updates, oder sie ist alt oder unvollständig.`,
		noSecurityUpdates: "Keinem Gerät fehlt ein Sicherheitsupdate",
		noMachines: "Keine Geräte",
		none: "Es stehen keine Updates aus",
		noneKnown: "Keine Updates bekannt",
		programsUnknown: (n) => `Auf ${onMachines(n)} können weitere Programme veraltet sein.`,
		oldestCheck: "Älteste Prüfung:",
		noPrograms: "Kein Programm ist veraltet",
		noWindows: "Nur Windows-Geräte melden Programme",
		lastDays: "Die letzten 30 Tage",
		noHistory: "In dieser Zeit hat kein Job Pakete geändert",
	},
};
