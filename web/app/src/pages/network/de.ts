import type { Words } from "./en";

export const de: Words = {
	network: {
		title: "Netzwerk",
		sub: "Wie dieses Gerät mit den anderen verbunden ist. Andere Geräte können andere Verbindungen haben.",
		table: "Tabelle",
		graph: "Grafik",
		peers: "Peers",
		empty: "Noch keine Peers",
		emptyHint: "Peers sind die Geräte, mit denen sich dieses laut Richtlinie verbinden darf.",
		legendDirect: "direkt",
		legendMember: "über Relay",
		legendNone: "keine Verbindung",
		graphLabel: (n) => `Grafik der Verbindungen dieses Geräts zu ${n} Peers. Die Tabelle enthält dieselben Angaben als Text.`,
		more: (n) => `Die Tabelle zeigt ${n} weitere.`,
		via: "Relay",
		rtt: "Latenz",
		carries: (n) => `Relay für ${n}`,
	},
};
