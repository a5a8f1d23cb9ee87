/** The part of User-Agent Client Hints that only Chromium gives. */
export interface Hints {
	model?: string;
	platformVersion?: string;
}

// Each browser also claims to be those after it.
const browsers: [name: string, pattern: RegExp][] = [
	["Edge", /Edg\w*\/(\d+)/],
	["Samsung Internet", /SamsungBrowser\/(\d+)/],
	["Opera", /OPR\/(\d+)/],
	["Firefox", /(?:Firefox|FxiOS)\/(\d+)/],
	["Chrome", /(?:Chrome|CriOS)\/(\d+)/],
	["Safari", /Version\/(\d+).*Safari/],
];

export function browserOf(agent: string): string {
	const [name, pattern] = browsers.find(([, one]) => one.test(agent)) ?? [];
	return pattern === undefined ? "" : `${name} ${pattern.exec(agent)?.[1]}`;
}

/** Browsers freeze the system's version in their user agent, so it is taken only from the hints. */
export function systemOf(agent: string, touch: boolean, hints: Hints): { kind: string; system: string; model: string } {
	if (agent.includes("Android")) {
		const system = `Android ${hints.platformVersion?.split(".")[0] ?? ""}`.trim();
		return { kind: agent.includes("Mobile") ? "phone" : "tablet", system, model: hints.model ?? "" };
	}
	if (agent.includes("iPhone")) {
		return { kind: "phone", system: "iOS", model: "iPhone" };
	}
	// An iPad claims to be a Mac.
	if (agent.includes("iPad") || (agent.includes("Macintosh") && touch)) {
		return { kind: "tablet", system: "iPadOS", model: "iPad" };
	}
	const systems = Object.entries({ Windows: "Windows", Macintosh: "macOS", CrOS: "ChromeOS", Linux: "Linux" });
	return { kind: touch ? "tablet" : "laptop", system: systems.find(([word]) => agent.includes(word))?.[1] ?? "", model: hints.model ?? "" };
}
