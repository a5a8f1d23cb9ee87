import type { Words } from "./en";

export const de: Words = {
	terminal: {
		title: "Terminal",
		empty: "Keine offenen Terminals",
		emptyHint: "Wählen Sie ein Gerät. Die Verbindung ist direkt und Ende-zu-Ende-verschlüsselt.",
		emptyHintOutside: "Wählen Sie ein Gerät. Die Verbindung ist bis zu Ihrem eigenen Gerät verschlüsselt, das diese Seite bereitstellt, und von dort bis zum Ziel.",
		closeTab: (name) => `Terminal auf ${name} schließen`,
		closeTitle: (name) => `Terminal auf ${name} schließen?`,
		closeVerb: "Schließen und beenden",
		open_: "offen",
		closeOrDetach: "Beim Beenden endet alles, was darin läuft. Wenn Sie es weiterlaufen lassen, können Sie es innerhalb von 24 Stunden fortsetzen.",
		tabs: "Offene Terminals",
		noSuchDevice: "Kein solches Gerät ist online und für Sie zugänglich. Die Geräteliste zeigt, welche es sind.",
		choose: "Gerät wählen",
	},
};
