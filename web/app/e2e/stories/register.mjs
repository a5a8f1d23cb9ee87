// From a dropped spreadsheet to a readiness score.
import { readFileSync } from "node:fs";
import { joined } from "../screen.mjs";
import { assert, navigate, until, visible } from "../story.mjs";
import { button, card, dialog, field, inGerman, row } from "./sensors.mjs";

const markup = "<img src=x onerror=alert(1)> & <b>Sons</b>";
const spares = 60;
const spreadsheet = [
	"Name;Kind;Asset tag;Cost;Note;Cost centre",
	"Payroll;operation;;;;",
	`Ledger;software;000701;1.299,00 EUR;"${markup}";4711`,
	"Safe;server;000702;;;",
	...Array.from({ length: spares }, (_, i) => `spare-${i + 1};laptop;;;;`),
].join("\r\n");

const rowsOf = (s, table) => JSON.parse(s.warren("register", "list", table, "--json"));
const stored = (s, name) => rowsOf(s, "components").find((r) => r.fields.name === name);
const link = (within, name) => within.getByRole("link", { name, exact: true });
const closed = (page) => dialog(page).waitFor({ state: "detached" });
const loaded = (page) => until("the page is there", async () => (await page.locator(".skeleton").count()) === 0);

async function show(s, page, as) {
	await loaded(page);
	await s.show(page, as);
}

async function pick(page, label, name, option = name) {
	await field(page, label).fill(name);
	await dialog(page).getByRole("listbox").getByRole("option", { name: option }).first().waitFor();
	await page.keyboard.press("Enter");
	await button(dialog(page), `Remove ${name}`).waitFor();
}

async function open(s, page, name) {
	await s.go(page, `#/register/components/${stored(s, name).id}`);
	await page.getByRole("heading", { name, level: 1 }).waitFor();
}

async function edit(page, fill) {
	await button(page, "Edit").click();
	await dialog(page).getByText("More fields").click();
	await fill();
	await button(dialog(page), "Save").click();
	await closed(page);
}

async function drop(s, page) {
	await navigate(page, "Register", "Register");
	await row(page, "hq-1").getByText("automatic").waitFor();
	const dataTransfer = await page.evaluateHandle((text) => {
		const data = new DataTransfer();
		data.items.add(new File([text], "assets.csv"));
		return data;
	}, spreadsheet);
	await page.dispatchEvent("h1", "dragenter", { dataTransfer });
	await visible(page, "Drop to import into Components");
	await page.dispatchEvent("h1", "drop", { dataTransfer });
	await dialog(page).getByText("New rows").waitFor();
	assert(stored(s, "Ledger") === undefined, "the preview has written rows");
	await s.show(page, "register-import");
	await button(dialog(page), "Import").click();
	await visible(page, "The file is imported.");
	await dialog(page).locator("footer").getByRole("button", { name: "Close" }).click();
	await row(page, "Ledger").getByText("000701").waitFor();
	await show(s, page, "register");
}

async function list(s, page) {
	await page.getByRole("searchbox").fill("spare-");
	await visible(page, `1 to 50 of ${spares}`);
	await button(page, "Name").click();
	await page.getByRole("row").nth(1).getByText(`spare-${spares}`).waitFor();
	await button(page, "Next").click();
	await link(page, "spare-1").click();
	await page.getByRole("heading", { name: "spare-1" }).waitFor();
	await page.goBack();
	await visible(page, `51 to ${spares} of ${spares}`);

	await button(page, "Export").click();
	const [file] = await Promise.all([page.waitForEvent("download"), page.getByRole("menuitem", { name: "CSV" }).click()]);
	const exported = readFileSync(await file.path(), "utf8").match(/spare-\d+|Ledger/g);
	assert(exported.length === spares && exported[0] === `spare-${spares}`, `the export is not the list: ${exported}`);

	await page.getByLabel("Kind", { exact: true }).selectOption("server");
	await button(page, "Clear the search and filters").click();
	await link(page, "Ledger").click();
	await card(page, "Fields").getByText(markup).waitFor();
	await card(page, "Your own fields").getByText("4711").waitFor();
}

/** In German, while somebody else changes first another field, and then the same. */
async function amounts(s, english) {
	const page = await s.enter({ locale: "de-DE" });
	const ledger = () => stored(s, "Ledger").fields;
	const save = () => button(dialog(page), "Speichern").click();
	await open(s, page, "Ledger");
	await button(page, "Bearbeiten").click();
	assert((await field(page, "Kosten").inputValue()) === "1.299,00 EUR", "the amount is not offered in German");
	await field(page, "Kosten").fill("27,8,3");
	await visible(page, "Geben Sie einen Betrag");
	await field(page, "Kosten").fill("27,83");
	await dialog(page).getByText("Weitere Felder").click();
	await field(page, "Gekauft am").fill("3.4.2026");
	s.warren("register", "set", "components", "Ledger", "location=Attic");
	await save();
	await closed(page);
	const { cost, bought, location } = ledger();
	assert([cost.currency, cost.amount, bought, location].join() === "EUR,27.83,2026-04-03,Attic", `two edits gave ${JSON.stringify(ledger())}`);
	await card(page, "Felder").getByText("27,83 €").waitFor();

	await button(page, "Bearbeiten").click();
	await field(page, "Kosten").fill("30");
	await field(page, "Ort").fill("Keller");
	s.warren("register", "set", "components", "Ledger", "cost=EUR 99.50", "location=Garage");
	await save();
	const choice = (name, value) => dialog(page).getByRole("group", { name }).getByRole("radio", { name: value });
	await choice("Kosten", /30,00/).waitFor();
	await choice("Kosten", /99,50/).waitFor();
	assert(ledger().cost.amount === "99.50", "a conflict has overwritten the other value");
	await s.show(page, "register-conflict");
	await choice("Ort", "Garage").check();
	await save();
	await closed(page);
	assert(ledger().cost.amount === "30.00" && ledger().location === "Garage", `the choice gave ${JSON.stringify(ledger())}`);
	await page.close();

	await english.reload();
	await button(english, "Undo last change").click();
	await dialog(english).getByText("€30.00").waitFor();
	await button(dialog(english), "Undo").click();
	await card(english, "Fields").getByText("€99.50").waitFor();
}

async function links(s, page) {
	await edit(page, async () => {
		await pick(page, "Needs", "kiosk-1");
		await pick(page, "Needs", "Safe");
		await s.show(page, "register-form");
	});
	await open(s, page, "Payroll");
	await edit(page, () => pick(page, "Needs", "Ledger"));
	await link(card(page, "Fields"), "Ledger").click();
	await link(card(page, "Rows that link here"), "Payroll").waitFor();
	await card(page, "Dependencies").getByText("Business operations that stop").waitFor();
	await show(s, page, "register-row");

	await link(card(page, "Fields"), "kiosk-1").click();
	await card(page, "What the device reports").waitFor();
	await edit(page, async () => {
		await pick(page, "Holder", "Ada Byron", "Add “Ada Byron”");
		await pick(page, "Contract", "Fibre line");
		await field(page, "Warranty ends").fill("3 Apr 2020");
	});
	await show(s, page, "register-component");
	await link(card(page, "What the device reports"), "kiosk-1").click();
	for (const text of ["Ada Byron", "3 Apr 2020 ended", "Fibre line", "Payroll"]) {
		await page.locator(".in-register").getByText(text).waitFor();
	}
	await s.show(page, "register-device");

	await link(page, "Fibre line").click();
	await card(page, "Fields").getByText("3 months").waitFor();
	await show(s, page, "register-contract");

	await page.keyboard.press("Control+k");
	await page.getByRole("combobox").fill("000702");
	await page.getByRole("option", { name: "Safe component" }).click();
	await page.getByRole("heading", { name: "Safe" }).waitFor();
}

/** Three components are behind Payroll, and nobody can reach one of them. */
async function assess(s, page) {
	await navigate(page, "Register", "Readiness");
	const score = page.getByRole("listitem", { name: "Payroll" });
	await score.getByText("not assessed", { exact: true }).waitFor();
	await link(score, "Assess Payroll").click();
	const total = 1 + 3 * 5;
	for (let n = 1; n <= total; n++) {
		await visible(page, `Question ${n} of ${total}`);
		if (n === 2) {
			await s.show(page, "readiness-questions");
		}
		await page.keyboard.press(/^Safe[^]*reach it/.test(await page.locator(".asked").innerText()) ? "n" : "y");
	}
	await visible(page, "No question is open");
	await link(page, "Show readiness").click();
	await score.getByText("66 %").waitFor();
	await score.getByText("Safe cannot be reached remotely").waitFor();
	for (const title of ["Readiness", "Due", "Loans", "Savings"]) {
		await navigate(page, "Register", title);
		await page.getByRole("heading", { name: title, level: 1 }).waitFor();
		await show(s, page, title.toLowerCase());
	}
}

async function takeBack(s, page) {
	const choose = async (verb) => {
		await button(page, "More actions").click();
		await page.getByRole("menuitem", { name: verb }).click();
	};
	await open(s, page, "Safe");
	await choose("Remove");
	await button(dialog(page), "Remove").click();
	await visible(page, "Safe removed");
	await page.goBack();
	await visible(page, "This row is not in the register");
	await button(page, "Undo last change").click();
	await button(dialog(page), "Undo").click();
	await page.getByRole("heading", { name: "Safe" }).waitFor();

	s.warren("register", "set", "components", "Safe", "note=Ask Ada Byron for the key");
	await navigate(page, "Register", "Register");
	await page.getByRole("tab", { name: "People" }).click();
	await link(page, "Ada Byron").click();
	await choose("Erase");
	await dialog(page).getByRole("listitem").getByText("Safe").waitFor();
	await s.show(page, "register-erase");
	await button(dialog(page), "Erase").click();
	await visible(page, "Row erased");
	assert(!JSON.stringify([rowsOf(s, "people"), stored(s, "Safe")]).includes("Ada Byron"), "the person is still named");

	await page.getByRole("tab", { name: "Components" }).click();
	await button(page, "History").click();
	// The import counts only the rows that still have its version in their history.
	await button(dialog(page).getByRole("listitem").filter({ hasText: /\d\d rows/ }), "Undo").click();
	await visible(page, `${spares} rows that it added will be removed.`);
	await s.show(page, "register-undo");
	await button(page.getByRole("dialog", { name: "Undo this change?" }), "Undo").click();
	await visible(page, "Change undone in part");
	assert(stored(s, "spare-1") === undefined && stored(s, "Ledger") !== undefined, "the undo has not taken just the untouched rows");
}

/** A technician who may not read the register, then may, and then has only their copy. */
async function reader(s) {
	const { state } = await joined(s, "rhea", "", ["--role", "technician"], ["--console", `127.0.0.1:${await s.freePort()}`]);
	await until("the node is ready", () => JSON.parse(s.warrenIn(state, "status", "--json")).ready);
	const page = await s.enter({}, state);
	const asked = new Set();
	page.on("request", (r) => r.url().includes("warren.register.") && asked.add(r.url().split("/").at(-1)));
	for (const title of ["Due", "Readiness", "Loans", "Savings", "Register"]) {
		await navigate(page, "Register", title);
		await page.getByRole("heading", { name: title, level: 1 }).waitFor();
		await visible(page, "The register is not open to you");
	}
	await s.show(page, "register-closed");
	assert([...asked].every((call) => call === "Tables"), `without access the pages asked for ${[...asked]}`);

	const policy = s.file(s.warren("policy", "show"));
	s.endings.unshift(() => s.warren("policy", "apply", policy, "--yes"));
	s.warren("technicians", "grant", "rhea", "--on", "*", "--register", "read", "--yes");
	await link(page, "Ledger").click();
	await card(page, "History").getByText("changed").first().waitFor();
	assert((await page.getByRole("button", { name: /^(Edit|Undo)/ }).count()) === 0, "a reader is offered to write");

	s.warren("demo", "stop", "controllers", "--dir", s.mesh.dir);
	try {
		await link(page, "Components").click();
		await visible(page, "No controller has confirmed this copy");
		await link(page, "Payroll").waitFor();
		await s.show(page, "register-outage");
	} finally {
		s.warren("demo", "start", "controllers", "--dir", s.mesh.dir);
	}
	await page.getByText("No controller has confirmed this copy").waitFor({ state: "detached" });
}

/** The other stories expect the demo's own register. */
function tidy(s) {
	for (const name of ["Payroll", "Ledger", "Safe", "kiosk-1"]) {
		if (stored(s, name)?.fields.critical !== undefined) {
			s.warren("register", "erase", "components", name, "--yes");
		}
	}
}

export const register = {
	async register(s) {
		s.endings.push(() => tidy(s));
		const page = await s.enter();
		await drop(s, page);
		await list(s, page);
		await amounts(s, page);
		await links(s, page);
		await assess(s, page);
		const ready = "main h1";
		await inGerman(s, { register: "td", "register/contracts": "td", [`register/components/${stored(s, "Ledger").id}`]: ".facts", due: ready, readiness: ready, loans: ready, savings: ready });
		await takeBack(s, page);
		await reader(s);
	},
};
