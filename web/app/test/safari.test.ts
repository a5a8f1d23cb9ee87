import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

// Safari 16.0 can pair a passkey. It lacks these features, which the type check allows and the build does not replace.
const missing = [/AbortSignal\.any/, /\(\?<[=!]/, /URL\.(canParse|parse)\(/, /requestIdleCallback/, /checkVisibility/, /showPopover/, /\.bytes\(\)/];

test("the pages use nothing that Safari 16 is known to lack", () => {
	const root = join(import.meta.dirname, "../src");
	const names = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((name) => /\.tsx?$/.test(name));
	expect(names).toContain(join("oncall", "main.tsx"));

	const found = names.flatMap((name) => {
		const text = readFileSync(join(root, name), "utf8");
		return missing.filter((feature) => feature.test(text)).map((feature) => `${name}: ${feature.source}`);
	});
	expect(found).toEqual([]);
});
