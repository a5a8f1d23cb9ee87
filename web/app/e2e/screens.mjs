// Where the stories' screenshots go. WARREN_SCREENS names their folder, absolute or from the
// repository's root. The pictures of the README and the manual are made by pictures.mjs.
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../../..", import.meta.url));
const folder = process.env.WARREN_SCREENS ? resolve(root, process.env.WARREN_SCREENS) : undefined;

/** Where the screenshot of this name goes; undefined if it is not kept. */
export function screenshotPath(name) {
	if (folder === undefined) {
		return undefined;
	}
	mkdirSync(folder, { recursive: true });
	return join(folder, `${name}.png`);
}
