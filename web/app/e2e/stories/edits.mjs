// A colleague changes or removes what a dialog is editing, and typed text outlasts every slip.
import { join } from "node:path";
import { button, json } from "../outside.mjs";
import { assert, until, visible } from "../story.mjs";
import { enrol, up } from "./forms.mjs";

const dialog = (page) => page.getByRole("dialog");
const field = (page, label) => dialog(page).getByLabel(label, { exact: true });
const closed = (page) => dialog(page).waitFor({ state: "detached" });
const changed = /has changed this meanwhile/;
const question = "Discard what you have typed?";

async function isRefused(page, why, verb = "Sign and save") {
	await button(dialog(page), verb).click();
	await dialog(page).getByText(why).first().waitFor();
	await button(dialog(page), "Cancel").click();
	await closed(page);
}

async function plans(s, page, warren) {
	warren("snapshots", "stores", "add", "nas", "--on", "hq", "--dir", join(s.folder(), "store"));
	warren("snapshots", "plans", "add", "docs", "tag:none", "--store", "nas", "--path", "/srv/data");
	await s.go(page, "#/backups");
	await button(page, "Edit docs").click();
	warren("snapshots", "plans", "set", "docs", "--path", "/srv/shop");
	await field(page, "Overdue after (hours)").fill("50");
	await isRefused(page, changed);

	await visible(page, "/srv/shop");
	await button(page, "Edit docs").click();
	await field(page, "Overdue after (hours)").fill("50");
	await button(page, "Sign and save").click();
	await closed(page);
	await page.reload();

	await button(page, "Edit docs").click();
	warren("snapshots", "plans", "remove", "docs", "--yes");
	await isRefused(page, /has removed this meanwhile/);
}

async function settings(s, page, warren, hq) {
	await s.go(page, "#/reports");
	await button(page, "Change").click();
	warren("report", "branding", "--name", "Theirs");
	await field(page, "Your company's name").fill("Mine");
	await isRefused(page, changed);

	await s.go(page, "#/customers/acme");
	await button(page, "Edit").click();
	warren("customers", "set", "acme", "--contact", "Theirs");
	await field(page, "Contact").fill("Mine");
	await isRefused(page, changed);
	await button(page, "Edit").click();
	warren("customers", "set", "acme", "--answer-hours", "8");
	await field(page, "Name").fill("Acme Ltd");
	await button(page, "Sign and save").click();
	await closed(page);
	const acme = json(s, hq, "customers", "show", "acme");
	assert(acme.name === "Acme Ltd" && acme.answer_hours === 8, `of two changes to different fields, ${JSON.stringify(acme)} is left`);

	warren("secrets", "add", "router", "--secret-file", s.file("correct horse"));
	await s.go(page, "#/secrets");
	await page.getByRole("row").filter({ hasText: "router" }).getByRole("button", { name: "Change" }).click();
	warren("secrets", "set", "router", "--note", "theirs");
	await isRefused(page, changed, "Save");

	warren("alerts", "thresholds", "set", "DiskFull", "80", "--on", "hq");
	await s.go(page, "#/alerts/thresholds");
	await page.getByRole("button", { name: /^hq: 80/ }).click();
	await dialog(page).getByText("→").waitFor();
	warren("alerts", "thresholds", "unset", "DiskFull", "--on", "hq");
	await isRefused(page, changed);
}

/** These dialogs give a whole document, which replaces one of the same name. */
async function namesakes(s, page, warren) {
	await s.go(page, "#/devices");
	await page.getByRole("searchbox").fill('device.name == "mine"');
	await button(page, "Save search").click();
	await field(page, "Name").fill("tills");
	warren("searches", "save", "tills", "true");
	await isRefused(page, /tills.* already/);

	warren("alerts", "notify", "smtp", "--server", `127.0.0.1:${await s.freePort()}`, "--from", "warren@example.com");
	warren("alerts", "notify", "add", "mail", "office", "office@example.com");
	warren("report", "schedule", "health", "health", "--to", "office", "--at", "05:00");
	await s.go(page, "#/reports");
	await visible(page, "05:00");
	await button(page, "Send on a schedule").click();
	await field(page, "Receiver").selectOption("office");
	warren("report", "schedule", "health", "health", "--to", "office", "--at", "06:00");
	await isRefused(page, changed);

	const addProfile = (description) => warren("sources", "profiles", "add", s.file(`description: ${description}\nwhen: 1.3.6.1.2.1.105.1\nreader: poe\n`), "--name", "mine");
	addProfile("first");
	await s.go(page, "#/sources/profiles");
	await button(page, "Edit mine").click();
	addProfile("theirs");
	await isRefused(page, changed);
}

async function mandate(s, page, warren, hq) {
	await enrol(s, hq, "mia", "--role", "technician");
	const grant = (tag) => warren("technicians", "grant", "mia", "--on", "customer:acme", "--manage", "--tag", tag, "--yes");
	grant("desk");
	await s.go(page, "#/customers/acme");
	await button(page, "Edit").click();
	await field(page, "Tags that they may assign").fill("mine");
	grant("theirs");
	await isRefused(page, changed);
}

async function job(s, page, warren, hq) {
	const { id } = JSON.parse(warren("job", "create", "hq", "--name", "tidy", "--every", "0 2 29 2 *", "--json", "--", "true"));
	await s.go(page, `#/jobs/${id}`);
	await button(page, "Change").click();
	await button(page, "Review").click();
	warren("job", "cancel", id, "--yes");
	await isRefused(page, changed, "Sign and schedule");
	assert(json(s, hq, "job", "list").length === 1, "a change has brought a cancelled job back");
}

async function routes(s, page, warren) {
	warren("device", "set", "hq", "--site", "Paris", "--gateway", "--yes");
	warren("gateway", "routes", "add", "127.0.20.0/24", "--site", "Paris", "--yes");
	await s.go(page, "#/sites/paris");
	await button(page, "Add route").click();
	await field(page, "Subnet").fill("127.0.20.0/24");
	await field(page, "Name in the policy").fill("other");
	await visible(page, "This changes the existing route.");
	await button(page, "Review").click();
	await visible(page, "The site has this already.");
	warren("gateway", "routes", "remove", "127.0.20.0/24", "--site", "Paris", "--yes");
	await isRefused(page, changed);
}

async function slips(s, page, warren) {
	for (const name of ["shop", "mail"]) {
		warren("sources", "add", "tcp", name, `127.0.0.1:${await s.freePort()}`, "--poller", "hq");
	}
	await s.go(page, "#/sources");
	await button(page, "Remove mail").click();
	await dialog(page).getByText("Its history is deleted").waitFor();
	await page.keyboard.press("Escape");
	await closed(page);

	await button(page, "Edit shop").click();
	await field(page, "Tags").fill("till");
	const ways = [() => page.keyboard.press("Escape"), () => page.mouse.click(5, 5), () => button(dialog(page), "Close").click(), () => page.goBack(), () => s.go(page, "#/jobs")];
	for (const slip of ways) {
		await slip();
		await visible(page, question);
		await button(page, "Keep editing").click();
		assert((await field(page, "Tags").inputValue()) === "till", `${String(slip)} loses the text`);
	}
	await s.go(page, "#/jobs");
	await visible(page, question);
	await s.show(page, "discard");
	await button(page, "Discard").click();
	await until("the page that was asked for opens", () => page.url().endsWith("#/jobs"));

	await s.go(page, "#/sources?edit=shop");
	await field(page, "Tags").fill("till");
	warren("sources", "remove", "shop", "--yes");
	await visible(page, "has removed this source meanwhile");
	assert((await field(page, "Tags").inputValue()) === "till", "a removal loses the text");
	await isRefused(page, /has removed this meanwhile/);

	// This dialog is part of the customer's page, which goes with the customer.
	warren("customers", "add", "bolt", "--yes");
	await s.go(page, "#/customers/bolt");
	await button(page, "Edit").click();
	await field(page, "Contact").fill("Ida, 555 0100");
	warren("customers", "offboard", "bolt", "--out", join(s.folder(), "export"), "--yes");
	await visible(page, "Your text has not been saved");
	assert((await field(page, "Contact").inputValue()) === "Ida, 555 0100", "the text of a dialog that has vanished is lost");
	await s.show(page, "stranded");
	await button(page, "Discard").click();
	await closed(page);
}

async function answer(s, page, hq) {
	const { id } = json(s, hq, "tickets", "open", "Paper jam");
	await s.go(page, `#/tickets/${id}`);
	const text = page.getByLabel("Answer or note");
	await text.click();
	await text.fill("Open the rear flap.");
	let asked = false;
	page.once("dialog", (prompt) => ((asked = true), prompt.accept()));
	await page.reload();
	assert(asked && (await text.inputValue()) === "Open the rear flap.", "a reload loses an answer, or does not ask");
	await button(page, "Send the answer").click();
	await until("the field is empty", async () => (await text.inputValue()) === "");
}

export const edits = {
	async edits(s) {
		const hq = s.folder();
		const warren = (...args) => s.warrenIn(hq, ...args);
		warren("init", "--name", "edits", "--node", "hq");
		await up(s, hq);
		warren("customers", "add", "acme", "--name", "Acme", "--yes");
		const page = await s.enter({}, hq);
		await plans(s, page, warren);
		await routes(s, page, warren);
		await job(s, page, warren, hq);
		await settings(s, page, warren, hq);
		await namesakes(s, page, warren);
		await mandate(s, page, warren, hq);
		await slips(s, page, warren);
		await answer(s, page, hq);
	},
};
