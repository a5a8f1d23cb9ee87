import type { Words } from "./en";

export const de: Words = {
	compare: {
		title: "Geräte vergleichen",
		sub: (n) => `Bis zu ${n} Geräte in denselben Diagrammen.`,
		find: "Gerät suchen…",
		add: (name) => `${name} hinzufügen`,
		remove: (name) => `${name} entfernen`,
		none: "Fügen Sie die Geräte hinzu, die Sie vergleichen möchten",
		full: "Entfernen Sie ein Gerät, um ein anderes hinzuzufügen.",
	},
};
