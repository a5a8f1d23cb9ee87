import "./browser";
import { readdirSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { de } from "../src/text/de";
import { sentences } from "../src/text/de.sentences";
import { saidOf } from "../src/text/said";
import { inGerman } from "../src/text/translator";

const sourceOf = (...folders: string[]): string =>
	folders.flatMap((folder) => readdirSync(`../../${folder}`).flatMap((file) => (/(?<!_test)\.go$/.test(file) ? readFileSync(`../../${folder}/${file}`, "utf8") : []))).join("\n");

const verbs = /%(?:\[\d\])?(?:\.\d+)?[sdqvf]/g;
const filled = (format: string): string => format.replace(verbs, "7");
const untranslated = (source: string, pattern: RegExp): string[] => {
	const found = [...source.matchAll(pattern)].map((m) => filled(m[1] ?? ""));
	expect(found.length).toBeGreaterThan(3);
	return found.filter((english) => inGerman(english) === english);
};

it("has German for each verdict of posture, each reason of an inventory and each note on a new customer", () => {
	expect(untranslated(sourceOf("fleet/posture"), /(?:verdictf\(\w+, |return |manualFix = |Hint = |true, |false, |", )"([^%"][^"]* [^"]* [^"]*[^ "])"[,)\n]/g)).toEqual([
		// The console has a button in their place.
		"restore the rules, or accept them with warren posture accept",
		"warren posture fix can mend it",
	]);
	expect(untranslated(sourceOf("fleet/inventory"), /unsupportedErrorf\("([^"]+)"/g)).toEqual([]);
	expect(untranslated(sourceOf("fleet/vulnerability"), /UnknownReason = (?:fmt\.Sprintf\()?"([^"]+)"[,\n]/g)).toEqual([]);
	expect(untranslated(sourceOf("feature/customers"), /a\.addNote\("([^"]+)"/g)).toEqual([]);
});

it("has German for each refusal of a script's parameters", () => {
	const [binding = ""] = readFileSync("../../fleet/script/bind.go", "utf8").split("func BindTest");
	expect(untranslated(binding, /Errorf\("([^"]+)"/g)).toEqual([]);
	expect(saidOf({ code: "parameters-refused", args: ["the parameter WHO is required"] }, de)?.[0]).toContain("Der Parameter WHO fehlt");
});

it("translates only what a node says", () => {
	const source = sourceOf("fleet/posture", "fleet/inventory", "fleet/patch", "fleet/internal/winpkg", "node/diagnostics", "node/directory", "feature/customers", "fleet/vulnerability", "fleet/script");
	const counted = /^(1|%d) [a-z ]+$/;
	expect(Object.keys(sentences).filter((format) => !counted.test(format) && !format.split(verbs).every((part) => source.includes(part)))).toEqual([]);
});

it("translates what stands in a sentence, and leaves alone what it does not know", () => {
	const long = `${"x".repeat(500)} pending`;
	const said = {
		"GNOME locks an idle screen after 20 minutes, not within 15": "GNOME sperrt den Bildschirm nach 20 Minuten statt nach höchstens 15",
		"KDE locks an idle screen after 1 minute, but users can switch that off": "KDE sperrt den Bildschirm nach 1 Minute, aber Benutzer können das abschalten",
		"2 security updates pending, and others are held back for a, b and more": "2 Sicherheitsupdates ausstehend, weitere sind zurückgehalten: a, b und weitere",
		"no security update is pending": "Kein Sicherheitsupdate steht aus",
		"$1\u202e filters incoming packets": "$1  filtert eingehende Pakete",
		"of a later version": "of a later version",
		[long]: long,
	};
	expect(Object.keys(said).map(inGerman)).toEqual(Object.values(said));
});
