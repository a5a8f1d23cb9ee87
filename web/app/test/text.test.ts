import "./browser";
import { describe, expect, it } from "vitest";
import { texts } from "../src/text";
import { jobTexts } from "../src/text/jobs";
import { joined } from "../src/text/page";

const english = import.meta.glob<object>("../src/{pages/*,access,work}/en.ts", { eager: true, import: "en" });
const german = import.meta.glob<object>("../src/{pages/*,access,work}/de.ts", { eager: true, import: "de" });
// Not eager: that would load them before "./browser".
const hooks = import.meta.glob<object>("../src/{pages/*,access,work}/text.ts");
const pages = await Promise.all(
	Object.entries(hooks).map(async ([path, load]) => ({
		name: path.split("/").at(-2),
		en: english[path.replace("text.ts", "en.ts")] as object,
		de: german[path.replace("text.ts", "de.ts")] as object,
		shared: "useJobText" in (await load()) ? jobTexts.en : texts.en,
	})),
);

const shape = (o: object, at = ""): string[] =>
	Object.entries(o).flatMap(([k, v]) => (typeof v === "object" && v !== null ? shape(v, `${at}.${k}`) : [`${at}.${k}:${typeof v}`]));

describe("German has every word that English has", () => {
	it.each([{ name: "shared words", ...texts }, { name: "shared words of jobs", ...jobTexts }, ...pages])("$name", ({ en, de }) => {
		// Starter scripts describe themselves in English, so only German has words about them.
		expect(shape(de).filter((word) => !word.startsWith(".library.about."))).toEqual(shape(en));
	});
	it("on every page that has words", () => expect(pages).toHaveLength(Object.keys(english).length));
});

describe("a page's words add to the shared ones and replace none", () => {
	it.each(pages)("$name", ({ shared, en }) => {
		expect(shape(joined(shared, en)).sort()).toEqual([...shape(shared), ...shape(en)].sort());
	});
});

it("German has one word for a machine", () => {
	const sources = import.meta.glob<string>(["../src/**/*.ts", "!../src/gen/**", "!../src/**/en.ts"], { eager: true, query: "?raw", import: "default" });
	const others = /(?<![Vv]irtuellen? (?:\$\{[^}]*)?)Maschine|Rechner|Computer/g;
	const found = Object.entries(sources).flatMap(([path, source]) => Array.from(source.matchAll(others), ([word]) => `${path}: ${word}`));
	expect(found).toEqual([]);
});
