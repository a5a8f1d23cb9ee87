// The library of scripts. The demo's machines are all this machine, so a starter script
// is signed here only for a service that does not exist.
import { assert, navigate, until, visible } from "../story.mjs";
import { onlyEnglish } from "../words.mjs";
import { look } from "./german.mjs";

const button = (within, name) => within.getByRole("button", { name, exact: true });
const dialog = (page) => page.getByRole("dialog");
const field = (page, label) => dialog(page).getByLabel(label, { exact: true });
const editor = (page) => page.getByRole("textbox", { name: "Script" });
const demo = (s, ...args) => s.warren("demo", ...args, "--dir", s.mesh.dir);

const greet = (word) => `#!/bin/sh
# --- warren
# description: Greets <b>somebody</b>.
# parameters:
#   WHO: {required: true, description: Whom to greet.}
#   MOOD: {choices: [calm, loud], default: calm}
#   TOKEN: {secret: true}
# tests:
#   - {name: greets, parameters: {WHO: you}, stdout: you}
# ---
echo "${word} $WHO, $MOOD, \${#TOKEN}"
`;

async function type(page, text) {
	await editor(page).click();
	await page.keyboard.press("Control+a");
	await page.keyboard.insertText(text);
}

async function sign(page) {
	await button(dialog(page), "Sign and run").click();
	await dialog(page).waitFor({ state: "detached" });
}

/** A mistake is shown at its line, a draft outlives a reload, and nobody's version is overwritten unseen. */
async function write(s, page, german) {
	await button(page, "New script").click();
	await page.getByLabel("Name", { exact: true }).fill("greet");
	await type(page, greet("hello").replace("required", "requierd"));
	await button(page, "Sign and save").click();
	await visible(page, 'line 5: unknown key "requierd"');
	await page.locator(".cm-wrong", { hasText: "WHO" }).waitFor();
	await s.show(page, "script-new");
	await page.reload();
	await editor(page).getByText("requierd").waitFor();
	await type(page, greet("hello"));
	await button(page, "Sign and save").click();
	await page.getByRole("heading", { name: "Version 1, written by" }).waitFor();

	await button(page, "Edit").click();
	await type(page, greet("welcome"));
	s.warren("script", "add", s.file(greet("hi")), "--name", "greet");
	await button(page, "Compare with it").click();
	await page.locator(".cm-deletedChunk", { hasText: "hi $WHO" }).waitFor();
	await button(page, "Sign and save").click();
	await page.getByRole("heading", { name: "Version 3, written by" }).waitFor();
	await button(page, "Changes").click();
	await page.locator(".cm-changedLine", { hasText: "welcome" }).waitFor();
	await s.show(page, "script");
	await german(page, "script");
}

/** The newest version on a selection, and an earlier one from its page. */
async function run(s, page) {
	await s.go(page, "#/devices");
	for (const n of [1, 2]) {
		await page.getByRole("checkbox", { name: `Select kiosk-${n}` }).check();
	}
	await button(page, "Actions").click();
	await page.getByRole("menuitem", { name: "Run a script" }).click();
	await field(page, "From the library").selectOption("greet");
	await field(page, "WHO").fill("Anna");
	await field(page, "MOOD").selectOption("loud");
	await field(page, "TOKEN").fill("sesame");
	await s.show(page, "script-run");
	await button(page, "Review").click();
	await dialog(page).getByText("Version 3, written by").waitFor();
	assert(!(await dialog(page).innerText()).includes("sesame"), "the preview shows a secret");
	await s.show(page, "script-preview");
	await sign(page);
	await page.locator(".answers > li", { hasText: "2 devices" }).getByText("welcome Anna, loud, 6").waitFor();

	await s.go(page, "#/scripts/greet");
	await page.getByRole("link", { name: "Version 1" }).click();
	await visible(page, "The newest is version 3");
	await button(page, "Run").click();
	await field(page, "Devices").fill("kiosk-1");
	await field(page, "WHO").fill("Ben");
	await button(page, "Review").click();
	await sign(page);
	await page.locator(".answers").getByText("hello Ben, calm, 0").waitFor();
}

async function outage(s, page) {
	await s.go(page, "#/scripts");
	await visible(page, "only the starter scripts");
	await s.axe(page, "scripts without controllers");
	await page.getByRole("row", { name: "restart-service-windows" }).getByText("Windows", { exact: true }).waitFor();
	await button(page, "Run restart-service").click();
	await field(page, "Devices").fill("kiosk-1");
	await field(page, "SERVICE").fill("no-such-service");
	await button(page, "Review").click();
	await sign(page);
	await page.locator(".answers").getByText("this is a demo machine").waitFor();
}

export const scripts = {
	async scripts(s) {
		const page = await s.enter({ reducedMotion: "reduce" });
		const [de, english] = [await s.enter({ locale: "de-DE", reducedMotion: "reduce" }), await onlyEnglish()];
		s.contexts.reverse(); // the last is looked at after a failure
		const german = async (shown, as) => {
			await s.go(de, new URL(shown.url()).hash);
			await de.locator(".list").first().waitFor();
			await look(s, de, english, as);
			await s.go(de, "#/terminal");
		};
		await navigate(page, "Automation", "Scripts");
		await visible(page, "No scripts of your own yet");
		await s.axe(page, "no scripts");
		await write(s, page, german);
		await s.go(page, "#/scripts");
		await visible(page, "Greets <b>somebody</b>.");
		await s.show(page, "scripts");
		await german(page, "scripts");
		await run(s, page);

		await s.go(page, "#/scripts/greet");
		await button(page, "Remove").click();
		await button(dialog(page), "Remove").click();
		await visible(page, "No scripts of your own yet");
		await s.go(page, "#/scripts/nowhere");
		await visible(page, "There is no such script");

		demo(s, "stop", "controllers");
		try {
			await outage(s, page);
		} finally {
			demo(s, "start", "controllers");
		}
		await until("the controllers are back", () => s.warren("audit", "--json") !== "");
	},
};
