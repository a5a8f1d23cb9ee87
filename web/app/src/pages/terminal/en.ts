export const en = {
	terminal: {
		title: "Terminal",
		empty: "No open terminals",
		emptyHint: "Choose a device. The connection is direct and encrypted end to end.",
		emptyHintOutside: "Choose a device. The connection is encrypted to your own machine that serves this page, and from there to the device.",
		closeTab: (name: string) => `Close the terminal on ${name}`,
		closeTitle: (name: string) => `Close the terminal on ${name}?`,
		closeVerb: "Close and end",
		open_: "open",
		closeOrDetach: "Ending it stops everything running in it. If you leave it running, you can resume it within 24 hours.",
		tabs: "Open terminals",
		noSuchDevice: "No such device is online and open to you. The list of devices shows which are.",
		choose: "Choose a device",
	},
};

export type Words = typeof en;
