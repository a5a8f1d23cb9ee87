// Which screenshots are kept. WARREN_SCREENS names their folder, absolute or from the
// repository's root. docs/screens takes only those that the README or the manual links to.
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const docs = join(root, "docs");
const folder = process.env.WARREN_SCREENS ? resolve(root, process.env.WARREN_SCREENS) : undefined;

export const forDocs = folder === join(docs, "screens");

function isLinked(file) {
	const pages = readdirSync(docs, { recursive: true }).filter((name) => name.endsWith(".md"));
	return ["../README.md", ...pages].some((name) => readFileSync(join(docs, name), "utf8").includes(`screens/${file})`));
}

/** Where the screenshot of this name goes; undefined if it is not kept. */
export function screenshotPath(name) {
	const file = `${name}.png`;
	if (folder === undefined || (forDocs && !isLinked(file))) {
		return undefined;
	}
	mkdirSync(folder, { recursive: true });
	return join(folder, file);
}

/** The longest wait for a demo to come to rest, in milliseconds. */
export const settling = 5 * 60_000;

/**
 * Waits until the demo's own alert is the only one that fires, and its start no longer
 * dominates the processor averages. On a busy computer that never happens, and the
 * story's line says so.
 */
export async function rest(s) {
	const end = Date.now() + settling;
	let unrest;
	do {
		await sleep(10_000);
		// Other pending alerts, such as this computer's updates, do not pass by waiting.
		const alerts = JSON.parse(s.warren("alerts", "--json")).filter((a) => a.state === "firing" || (a.state === "pending" && a.name === "LoadHigh"));
		const others = new Set(alerts.filter((a) => !a.summary.includes("shop.pem")).map((a) => a.name));
		const busy = JSON.parse(s.warren("query", "avg_over_time(warren_cpu_used_ratio[15m]) > 0.35", "--json")).result;
		unrest = [
			...(alerts.some((a) => a.state === "firing" && a.summary.includes("shop.pem")) ? [] : ["the demo's alert is not firing"]),
			...[...others].map((name) => `alert ${name}`),
			...(busy.length > 0 ? ["the processor is busy"] : []),
		];
	} while (unrest.length > 0 && Date.now() < end);
	if (unrest.length > 0) {
		s.measure("NOT AT REST, repeat on an idle computer:", unrest.join(", "));
	}
}
