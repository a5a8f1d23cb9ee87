// A service provider's week, from onboarding to offboarding, in a mesh of its own. The provider
// uses only the console: an admin sets things up, and the manager of one customer does the rest there.
// The command line is for what happens on other people's machines.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { assert, navigate, until, visible } from "../story.mjs";
import { cutOff, leftOver, onlyEnglish } from "../words.mjs";
import { switchTo } from "./customers.mjs";

const acme = "Acme Bakery";
const globex = "Globex <b>& Söhne</b>";

const button = (within, name) => within.getByRole("button", { name, exact: true });
const dialog = (page) => page.getByRole("dialog");
const card = (page, name) => page.getByRole("region", { name });
const field = (page, label) => dialog(page).getByLabel(label, { exact: true });
const item = (page, text) => page.getByRole("listitem").filter({ hasText: text });
const closed = (page) => dialog(page).waitFor({ state: "detached" });

async function sign(page) {
	await button(page, "Sign and save").click();
	await closed(page);
}

export async function up(s, state) {
	s.start(state, "up", "--loopback", "--listen", `:${await s.freePort()}`, "--console", `127.0.0.1:${await s.freePort()}`);
	await until("the node is ready", () => JSON.parse(s.warrenIn(state, "status", "--json")).ready);
	return state;
}

/** Somebody opens a link on their machine, and the provider approves it on the page that is shown. */
async function joins(s, page, link, name, ...more) {
	const state = s.folder();
	s.warrenIn(state, "join", link, "--yes", "--no-wait", "--name", name, ...more);
	await button(page.locator(".claim").filter({ hasText: name }), "Approve").click();
	await button(dialog(page), "The words match, approve").click();
	// A name that another customer has taken gets the code as a suffix.
	await visible(page, new RegExp(`${name}(-\\w+)? has joined`));
	return up(s, state);
}

/** Adds a customer, and their first machine, which has the same name and site at each. */
async function onboard(s, page, name, code, first) {
	await navigate(page, "Customers");
	await button(page, "Add customer").click();
	await dialog(page).getByLabel("Name", { exact: true }).fill(name);
	await dialog(page).getByLabel("Code").fill(code);
	await button(page, "Review").click();
	await visible(page, `${name} gets the code ${code}`);
	assert((await page.getByText("This is your first customer").count()) === Number(first), `${code} is wrongly taken for the first customer, or is not`);
	if (first) {
		await s.show(page, "customer-first");
	}
	await button(page, "Sign and add").click();
	await page.getByRole("heading", { name: `Set up ${name}` }).waitFor();
	await button(page, "Show installer link").click();
	const link = await page.locator("[data-link]").innerText();
	await joins(s, page, link, "dc1");
	await card(page, /Their machines/).getByRole("listitem").filter({ hasText: /dc1.*Main Office/ }).getByRole("img", { name: "online" }).waitFor();
	return link;
}

async function monday(s, page, week) {
	assert((await page.locator(".customer-switch").count()) === 0, "a mesh without customers has a switch");
	await onboard(s, page, acme, "acme", true);
	await s.show(page, "onboarding");
	week.link = await onboard(s, page, globex, "globex", false);
}

/** A junior may work at one customer and becomes its manager, and sees nothing of the other. */
async function tuesday(s, page, week) {
	await button(page, "Show all customers").click();
	await navigate(page, "Administration", "Invites");
	await button(page, "Create invite").click();
	await dialog(page).getByRole("radio", { name: "Technician" }).check();
	await button(dialog(page), "Create invite").click();
	const link = await page.locator("[data-link]").innerText();
	await button(page, "Done").click();
	const laptop = await joins(s, page, link, "junior", "--person", "junior");
	await page.keyboard.press("Escape");
	await closed(page);

	await navigate(page, "Customers");
	await page.getByRole("link", { name: acme }).click();
	await button(page, "Change access").click();
	await dialog(page).getByLabel("junior", { exact: true }).selectOption({ label: "Support" });
	await button(page, "Review").click();
	await button(page, "Sign and apply").click();
	await closed(page);
	await card(page, "About this customer").getByText(/junior/).waitFor();

	const junior = await s.enter({}, laptop);
	await button(page, "Edit").click();
	await field(page, "junior manages this customer").check();
	await visible(page, "The policy gives a machine nothing more for these tags and sites.");
	await s.show(page, "customer-manager");
	await sign(page);
	await card(page, "About this customer").getByText("Managers").waitFor();
	await navigate(junior, "Devices");
	await junior.locator(".grid-row").filter({ hasText: acme }).waitFor();
	for (const entry of await junior.locator(".nav > a").all()) {
		await entry.click();
		await junior.locator(".nav a[aria-current]").and(entry).waitFor();
		const pages = await junior.locator(".siblings a").all();
		for (const link of pages.length > 0 ? pages : [entry]) {
			await link.click();
			await until("the page is there", async () => (await link.getAttribute("aria-current")) !== null && (await junior.locator(".skeleton").count()) === 0);
			assert(!/globex/i.test(await junior.content()), `the junior sees the other customer at ${junior.url()}`);
		}
	}
	await junior.keyboard.press("Control+k");
	await dialog(junior).getByRole("combobox").fill("globex");
	await visible(junior, "No results");
	await junior.keyboard.press("Escape");
	await s.go(junior, "#/customers/globex");
	await visible(junior, "Customer not found");
	week.manager = junior;
}

/** Who is told, when, and when not. */
async function wednesday(s, page) {
	await switchTo(page, acme);
	const got = [];
	const server = createServer((request, answer) => {
		got.push(request.url);
		answer.writeHead(200, { connection: "close" }).end();
	});
	await once(server.listen(0, "127.0.0.1"), "listening");
	s.endings.push(() => server.close());
	await navigate(page, "Customers");
	await page.getByRole("link", { name: acme }).click();
	await button(page, "Add machines").click();
	await button(page, "Add a receiver").click();
	await field(page, "Kind").selectOption("webhook");
	await field(page, "URL").fill(`http://127.0.0.1:${server.address().port}/tickets`);
	await button(page, "Review").click();
	await sign(page);
	await card(page, /Who is told/).getByText("acme", { exact: true }).waitFor();

	await navigate(page, "Monitoring");
	await page.getByRole("tab", { name: "Receivers" }).click();
	await button(item(page, "acme"), "Send test").click();
	await until("the receiver has the test", () => got.includes("/tickets"));

	await page.getByRole("tab", { name: "Thresholds" }).click();
	await button(item(page, "DiskFull"), "Adjust").click();
	await field(page, "Threshold").fill("97");
	await sign(page);
	await page.getByRole("button", { name: /(acme|Acme).*: 97 %/ }).waitFor();

	await button(page, "Plan maintenance").click();
	assert((await field(page, "Devices").inputValue()) === "customer:acme", "maintenance does not begin with the chosen customer");
	await field(page, "Repeat on a schedule").check();
	await field(page, "Time zone").selectOption("Europe/Berlin");
	await visible(page, "The next window:");
	await sign(page);
	await item(page, "(Europe/Berlin)").waitFor();
}

async function thursday(s, page) {
	await navigate(page, "Automation");
	await button(page, "New job").click();
	await page.getByRole("menuitem", { name: "Add a check" }).click();
	assert((await dialog(page).getByLabel("Devices", { exact: true }).inputValue()) === "customer:acme", "the form does not begin with the chosen customer");
	await dialog(page).getByLabel("Command", { exact: true }).fill("true");
	await dialog(page).getByLabel("Name of the check").fill("oven");
	await button(page, "Review").click();
	await dialog(page).getByRole("button", { name: /^Sign/ }).click();
	await page.getByRole("heading", { name: "oven" }).waitFor();
}

/** How they are doing, and the report that says so. */
async function friday(s, page, week) {
	await navigate(page, "Customers");
	await page.getByRole("link", { name: acme }).click();
	await button(page, "Edit").click();
	await dialog(page).getByLabel("Contact").fill("Ms Baker, 555 0100");
	await sign(page);
	await card(page, "About this customer").getByText("Ms Baker, 555 0100").waitFor();
	await page.getByRole("link", { name: "1 of 1 online" }).waitFor();
	await card(page, "Security checks that fail").getByText(/^\d+ of 100/).waitFor();
	await s.show(page, "customer");

	const german = await s.enter({ locale: "de-DE" }, week.state);
	const english = await onlyEnglish();
	for (const [where, ready] of Object.entries({ customers: ".grid-row", "customers/acme": ".tile", "customers/acme/onboarding": ".onboarding", "customers?add": "form" })) {
		await s.go(german, `#/${where}`);
		await german.locator(ready).first().waitFor();
		await until(`${where} is there`, async () => (await german.locator(".skeleton").count()) === 0);
		s.wrong.push(...[...(await leftOver(german, english)), ...(await cutOff(german))].map((text) => `${where} in German: ${text}`));
	}
	await s.go(german, "#/devices/dc1");
	await card(german, "Sicherheitsstatus").getByText(/Virenscanner (installiert|hat)|ist installiert/).first().waitFor({ state: "attached" });
	await german.close();

	await page.getByRole("link", { name: /, so far$/ }).click();
	const [file] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
	const report = readFileSync(await file.path(), "utf8");
	assert(report.includes(acme) && !/globex/i.test(report), "the report is not on that customer alone");
}

/** The manager rolls out a machine, and gives it a name and a source. */
async function managersMachines(s, _, { manager }) {
	await s.go(manager, "#/customers/acme");
	await button(manager, "Add machines").click();
	const site = card(manager, /Site/).getByRole("combobox");
	const listed = await site.inputValue();
	await site.fill("Bakehouse");
	await button(manager, "Show installer link").click();
	await visible(manager, /so an admin has to approve its machines/);
	await s.show(manager, "manager-outside-mandate");
	await site.fill(listed);
	await button(manager, "Show installer link").click();
	await joins(s, manager, await manager.locator("[data-link]").innerText(), "till");
	await s.show(manager, "manager-onboarding");

	await s.go(manager, "#/devices/till-acme");
	await deviceMenu(manager, "Edit");
	await field(manager, "Tags").fill("server");
	await visible(manager, /does not list the tag "server"/);
	await field(manager, "Tags").fill("desk");
	await field(manager, "Name").fill("counter-acme");
	await dialog(manager).locator("ins", { hasText: "counter-acme" }).waitFor();
	await sign(manager);

	await s.go(manager, "#/sources?add");
	await field(manager, "Kind").selectOption("tcp");
	await field(manager, "Name").fill("oven");
	await field(manager, "Target").fill("127.0.0.1:1");
	await field(manager, "Pollers").fill("counter-acme");
	await sign(manager);
	await button(manager, "Edit oven-acme").waitFor();
}

async function deviceMenu(page, entry) {
	await button(page, "Edit or revoke").click();
	await page.getByRole("menuitem", { name: entry }).click();
}

/** The admin provides a mail server, and the manager says who is told, and when. */
async function managersAlerts(s, page, { manager }) {
	await s.go(page, "#/alerts/receivers");
	await button(page, "Mail server and heartbeat").click();
	await field(page, "Mail server").fill("127.0.0.1:1");
	await field(page, "Sender's address").fill("warren@example.com");
	await button(page, "Review").click();
	await sign(page);

	await s.go(manager, "#/alerts/receivers");
	await button(manager, "Add a receiver").click();
	await field(manager, "Name").fill("bakery");
	await field(manager, "Mail addresses").fill("it@acme.example");
	await button(manager, "Review").click();
	await sign(manager);
	await card(manager, `Mail receivers of ${acme}`).getByText(/it@acme.example/).waitFor();
	await s.show(manager, "manager-receivers");

	await manager.getByRole("tab", { name: "Thresholds" }).click();
	await button(item(manager, "DiskFull"), "Adjust").click();
	await field(manager, "Threshold").fill("93");
	await sign(manager);
	await manager.getByRole("button", { name: /(acme|Acme).*: 93 %/ }).waitFor();
}

/** An admin's long link admits two machines. The manager confirms one, and the other goes with the link. */
async function longLink(s, page, { manager }) {
	await s.go(page, "#/invites?make");
	await dialog(page).getByRole("checkbox", { name: /without approval/i }).check();
	await dialog(page).getByRole("spinbutton").fill("40");
	await dialog(page).getByLabel("Expires").selectOption({ label: "90 days" });
	await button(dialog(page), "Create invite").click();
	const link = await page.locator("[data-link]").innerText();
	await button(page, "Done").click();
	for (const name of ["scales", "stranger"]) {
		s.warrenIn(s.folder(), "join", link, "--yes", "--no-wait", "--name", name);
	}
	await s.go(manager, "#/invites");
	await manager.locator(".claim").filter({ hasText: "stranger" }).waitFor();
	await s.show(manager, "manager-unconfirmed");
	await button(manager.locator(".claim").filter({ hasText: "scales" }), "Confirm").click();
	await button(manager, "I expect it, confirm").click();
	await visible(manager, "scales-acme is confirmed");

	await button(page.getByRole("row").filter({ hasText: "No approval" }), "Revoke").click();
	await field(page, "Its machines").selectOption("unconfirmed");
	await visible(page, "1 machine will be revoked for good:");
	await s.show(page, "invite-revoke");
	await button(dialog(page), "Revoke").click();
	await closed(page);
	await visible(manager, "No pending requests");
}

/** The manager withdraws their link and removes a machine, and finds that in the audit log. */
async function managerTidiesUp(s, _, { manager }) {
	await button(manager.getByRole("row").filter({ hasText: "Bakehouse" }), "Revoke").click();
	await button(dialog(manager), "Revoke").click();
	await visible(manager, "Invite revoked");

	await s.go(manager, "#/devices/scales-acme");
	await deviceMenu(manager, "Revoke");
	await dialog(manager).getByLabel("Reason").fill("sent back");
	await button(dialog(manager), "Revoke").click();
	await manager.getByRole("img", { name: "removed" }).waitFor();

	await s.go(manager, "#/audit");
	for (const text of ["sent back", "machine confirmed", "thresholds changed"]) {
		await visible(manager, text);
	}
	assert(!/globex/i.test(await manager.content()), "the manager's audit log names the other customer");
	await s.show(manager, "manager-audit");
	await manager.close();
}

async function offboarding(s, page, week) {
	await switchTo(page, globex);
	await navigate(page, "Customers");
	await page.getByRole("link", { name: globex }).click();
	await button(page, "Offboard").click();
	await Promise.all([page.waitForEvent("download"), button(page, "Save report and export").click()]);
	await dialog(page).getByLabel("Type globex to confirm").fill("globex");
	await s.show(page, "customer-offboard");
	await button(dialog(page), "Offboard").click();
	await visible(page, `${globex} is offboarded.`);
	await page.getByText("1 customer", { exact: true }).waitFor();
	await s.show(page, "customers");
	await navigate(page, "Devices");
	await page.locator(".grid-row").filter({ hasText: acme }).first().waitFor();
	assert(!/globex/i.test(await page.locator("main").innerText()), "the former customer's machine is still listed");
	let admitted = true;
	try {
		s.warrenIn(s.folder(), "join", week.link, "--yes", "--no-wait", "--name", "late");
	} catch {
		admitted = false;
	}
	assert(!admitted, "the former customer's installer link still works");
}

export const week = {
	async week(s) {
		const state = s.folder();
		s.warrenIn(state, "init", "--name", "provider", "--node", "office");
		const page = await s.enter({}, await up(s, state));
		await page.locator(".health h1").waitFor();
		const week = { state };
		for (const day of [monday, tuesday, wednesday, thursday, friday, managersMachines, managersAlerts, longLink, managerTidiesUp, offboarding]) {
			await day(s, page, week);
		}
	},
};
