// An admin, a manager and a technician are signed in at once, and the forms' defaults give nobody
// more than the admin chose. It has a mesh of its own.
import { readFileSync } from "node:fs";
import { userInfo } from "node:os";
import { assert, finding, rows, until, visible } from "../story.mjs";
import { switchTo } from "./customers.mjs";
import { fake } from "./jobs.mjs";
import { button, dialog } from "./sensors.mjs";
import { up } from "./week.mjs";

const field = (page, label) => dialog(page).getByLabel(label, { exact: true });
const closed = (page) => dialog(page).waitFor({ state: "detached" });
const showAll = (page) => button(page, "Show all customers").click();

const receivers = `smtp: {server: "127.0.0.1:1", from: warren@example.com}
receivers:
  - {name: bakery, mail: it@acme.example}
  - {name: dental, mail: it@globex.example}
routes:
  - {to: bakery, customer: acme}
  - {to: dental, customer: globex}
`;

function join(s, link, name, ...more) {
	const state = s.folder();
	s.warrenIn(state, "join", link, "--yes", "--no-wait", "--name", name, ...more);
	return state;
}

const isRoot = process.getuid() === 0;
const account = isRoot ? "ben" : userInfo().username;

/** Starts a device. The offer leaves out root, so as root it gets an ordinary account in a mount namespace of its own. */
async function upWithAccount(s, state) {
	if (!isRoot) {
		return up(s, state);
	}
	const passwd = s.file(`${readFileSync("/etc/passwd", "utf8")}${account}:*:64123:65534::/:/bin/sh\n`);
	const node = [s.bin, "--state", state, "up", "--loopback", "--listen", `:${await s.freePort()}`, "--console", `127.0.0.1:${await s.freePort()}`];
	s.run("unshare", ["--mount", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"', passwd, ...node]);
	await until("the node is ready", () => JSON.parse(s.warrenIn(state, "status", "--json")).ready);
	return state;
}

/** Makes the invite that the open form describes, and has a person ask to join with it. */
async function invited(s, page, name) {
	await button(dialog(page), "Create invite").click();
	const state = join(s, await page.locator("[data-link]").innerText(), `${name}-laptop`, "--person", name);
	await button(page, "Done").click();
	return state;
}

/** The switch is on Acme, and a new admin's laptop still belongs to nobody. */
async function newAdmin(s, { admin, warren }) {
	await switchTo(admin, "Acme");
	await s.go(admin, "#/invites?make");
	assert((await field(admin, "Customer").inputValue()) === "acme", "a device's invite does not follow the switch");
	for (const role of ["Controller", "Technician"]) {
		await dialog(admin).getByRole("radio", { name: role }).check();
		assert((await field(admin, "Customer").inputValue()) === "", `the invite of a ${role} has a customer`);
	}
	await dialog(admin).getByLabel("Make this technician an admin").check();
	await s.show(admin, "invite-admin");
	await invited(s, admin, "cem");

	await visible(admin, "1 request is not for this customer");
	await showAll(admin);
	await button(admin, "Approve").click();
	await dialog(admin).getByText("This person becomes an admin").waitFor();
	await s.show(admin, "approve-admin");
	await button(dialog(admin), "The words match, approve").click();
	await visible(admin, "cem-laptop has joined");
	assert(JSON.parse(warren("devices", "--json")).find(({ name }) => name === "cem-laptop").customer === "", "the admin's laptop has a customer");
}

/** Approves a technician who is invited for that customer, and checks that the offer has chosen nothing. */
async function offerFor(s, admin, name, customer) {
	await s.go(admin, "#/invites?make=technician");
	await field(admin, "Customer").selectOption(customer);
	const state = await invited(s, admin, name);
	await button(admin, "Approve").click();
	await button(dialog(admin), "The words match, approve").click();

	const offer = admin.getByRole("dialog", { name: `Give ${name} access?` });
	await offer.getByRole("radio", { name: "Customer" }).waitFor();
	assert((await offer.getByRole("radio", { checked: true }).count()) === 0, "the offer has preselected machines");
	assert(await button(offer, "Grant access").isDisabled(), "access can be granted without a choice");
	return { offer, state };
}

async function customersTechnician(s, { admin, warren }) {
	const { offer, state } = await offerFor(s, admin, "dora", "acme");
	await s.show(admin, "offer-empty");
	await offer.getByRole("radio", { name: "Customer" }).check();
	assert(await button(offer, "Grant access").isDisabled(), "the offer has preselected a customer");
	await offer.getByRole("combobox", { name: "Customer" }).selectOption({ label: "Acme" });
	await offer.getByRole("status").getByText(/till/).first().waitFor();
	assert((await offer.getByRole("status").getByText(/xray/).count()) === 0, "the preview has another customer's machine");
	await s.show(admin, "offer-customer");
	await button(offer, "Grant access").click();
	await visible(admin, "dora now has access");

	const may = (device) => JSON.parse(warren("policy", "explain", "dora", device, "view", "--json")).allowed;
	assert(may("till") && !may("xray"), "dora has not what was granted");
	warren("technicians", "grant", "dora", "--on", "customer:acme", "--manage", "--yes");
	return up(s, state);
}

async function providersTechnician(s, { admin }) {
	const { offer, state } = await offerFor(s, admin, "ben", "");
	await offer.getByRole("radio", { name: "One machine" }).check();
	await offer.getByRole("combobox", { name: "One machine" }).selectOption("office");
	await offer.getByText("This hands the key of owner").waitFor();
	await s.show(admin, "offer-keys");
	await offer.getByRole("radio", { name: "All machines" }).check();
	await offer.getByRole("status").getByText(/xray/).first().waitFor();
	await s.show(admin, "offer-all");
	await button(offer, "Grant access").click();
	await visible(admin, "ben now has access");
	return up(s, state);
}

async function openTerminal(s, page, device) {
	await s.go(page, "#/terminal");
	await button(page, "New terminal").first().click();
	await page.getByRole("combobox", { name: "Device" }).fill(device);
	await page.getByRole("textbox", { name: "User" }).fill(account);
	await button(page, "Open").click();
}

/** A grant on all machines opens an ordinary device, and not the one with the admin's key. */
async function terminals(s, { technician }) {
	await openTerminal(s, technician, "till");
	await technician.getByRole("tab", { name: /open ?till/ }).waitFor();
	await technician.locator(".xterm-helper-textarea").focus();
	await technician.keyboard.type('echo "here is $(id -un)"\n');
	await rows(technician).getByText(`here is ${account}`).waitFor();

	await openTerminal(s, technician, "office");
	await visible(technician, "holds another person's or a controller's key");
	await s.show(technician, "terminal-refused-keys");
}

async function reports(s, { admin, warren }) {
	warren("alerts", "notify", "apply", s.file(receivers), "--yes");
	await s.go(admin, "#/reports");
	await button(admin, "Send on a schedule").click();
	assert((await field(admin, "Receiver").locator("option:checked").innerText()) === "Choose…", "a report of all machines has a customer's receiver");
	await admin.keyboard.press("Escape");

	await switchTo(admin, "Globex");
	await button(admin, "Send on a schedule").click();
	await dialog(admin).getByText("it@globex.example").waitFor();
	await field(admin, "Receiver").selectOption("bakery");
	await dialog(admin).getByText("bakery is only for Acme").waitFor();
	assert(await dialog(admin).locator('[type="submit"]').isDisabled(), "Globex's report can go to Acme");
	await s.show(admin, "schedule-other-customer");
	await field(admin, "Receiver").selectOption("dental");
	await dialog(admin).locator('[type="submit"]').click();
	await closed(admin);

	warren("alerts", "notify", "apply", s.file(receivers.replace("customer: globex", "customer: acme")), "--yes");
	await until("the schedule has a problem", () => JSON.parse(warren("report", "schedules", "--json"))[0].problem);
	await admin.reload();
	await visible(admin, "This report may not arrive");
	await s.show(admin, "schedule-refused");
	await showAll(admin);
	warren("alerts", "notify", "remove", "dental", "--yes");
	await s.go(admin, "#/");
	await finding(admin, /The scheduled report .* is not sent/);

	// A new receiver gets the alerts of all customers only by a choice.
	await s.go(admin, "#/alerts/receivers");
	await button(admin, "Add a receiver").click();
	await field(admin, "Name").fill("office");
	await field(admin, "Mail addresses").fill("it@example.com");
	assert(!(await field(admin, "Alerts of").evaluate((select) => select.checkValidity())), "a receiver's customers are preselected");
	await button(admin, "Cancel").click();
	await button(admin, "Add a route").click();
	await field(admin, "bakery").check();
	assert(await field(admin, "Acme").isChecked(), "a new route gives Acme's receiver the alerts of all");
	await admin.keyboard.press("Escape");
}

const chosen = (page, label) => field(page, label).locator("option:checked").innerText();

/** With several owners to choose from, no form begins with the first of them. */
async function preselections(s, { admin, manager, warren }) {
	warren("snapshots", "stores", "add", "bakery", "--on", "till", "--dir", s.folder());
	await s.go(admin, "#/backups");
	await button(admin, "Add a plan").click();
	assert((await chosen(admin, "Store")) === "Choose…", "a plan for anybody begins with Acme's store");
	await admin.keyboard.press("Escape");

	await s.go(admin, "#/alerts/thresholds");
	await button(admin.getByRole("listitem").filter({ hasText: "DiskFull" }).first(), "Adjust").click();
	assert((await chosen(admin, "For")) === "One device", "a threshold begins with all customers");
	await admin.keyboard.press("Escape");

	for (const customer of ["acme", "globex"]) {
		warren("technicians", "grant", "dora", "--on", `customer:${customer}`, "--register", "write", "--yes");
	}
	await manager.reload();
	for (const [page, add] of [["#/register/components", "Add"], ["#/loans", "New request"]]) {
		await s.go(manager, page);
		await manager.getByRole("button", { name: add }).first().click();
		assert((await chosen(manager, "Customer")) === "Choose…", `${page} begins with one of two customers`);
		await manager.keyboard.press("Escape");
	}
}

async function openSecret(s, page, name, reason) {
	await s.go(page, "#/secrets");
	await button(page, `Open: ${name}`).click();
	await field(page, "Reason").fill(reason);
	await button(dialog(page), "Open").click();
	await visible(dialog(page), "correct horse");
	await page.keyboard.press("Escape");
}

/** Searches the audit log until it has a row with that text. */
async function found(s, page, search, text) {
	await s.go(page, "#/audit");
	await page.getByRole("searchbox").fill(search);
	await page.getByRole("row").filter({ hasText: text }).first().waitFor();
}

async function auditLog(s, { admin, manager, technician, warren }) {
	for (const customer of ["acme", "globex"]) {
		warren("secrets", "add", `${customer}-vpn`, "--customer", customer, "--reader", "ben", "--secret-file", s.file("correct horse"));
	}
	// Even a laptop at Acme files nothing of Globex there.
	warren("device", "set", "ben-laptop", "--customer", "acme", "--yes");
	await openSecret(s, technician, "globex-vpn", "the tunnel is down");
	await openSecret(s, technician, "acme-vpn", "a new router");

	await found(s, manager, "acme-vpn", /opened secret acme-vpn · a new router/);
	await found(s, manager, "secret", /opened secret acme-vpn/);
	assert((await manager.getByText(/globex|tunnel is down/).count()) === 0, "Acme's manager reads of Globex's secret");

	await switchTo(admin, "Globex");
	await found(s, admin, "opened globex-vpn", /the tunnel is down/);
	await s.show(admin, "audit-search");
	const [file] = await Promise.all([admin.waitForEvent("download"), admin.getByRole("button", { name: /^Export/ }).click()]);
	const csv = readFileSync(await file.path(), "utf8");
	assert(csv.includes("opened secret globex-vpn") && !csv.includes("acme-vpn"), `the export is ${csv}`);

	// In this fake, newer records have pushed the opening off the page. The search still finds it.
	const records = Array.from({ length: 2000 }, (_, i) => ({ sequence: BigInt(10_000 + i), act: 8 }));
	await fake(admin, "audit", "AuditService/List", "ListAuditResponseSchema", { records });
	await admin.route("**/*AuditService/List", (route) => (route.request().postDataBuffer().includes("globex-vpn") ? route.continue() : route.fallback()));
	await admin.reload();
	await admin.getByRole("row").filter({ hasText: "11999" }).waitFor();
	await found(s, admin, "globex-vpn", /the tunnel is down/);
}

export const boundaries = {
	async boundaries(s) {
		const state = s.folder();
		const warren = (...args) => s.warrenIn(state, ...args);
		warren("init", "--name", "provider", "--node", "office");
		await up(s, state);
		for (const [code, name, machine] of [["acme", "Acme", "till"], ["globex", "Globex", "xray"]]) {
			warren("customers", "add", code, "--name", name, "--yes");
			const device = join(s, JSON.parse(warren("invite", "--customer", code, "--json")).link, machine);
			warren("approve", machine, "--yes");
			await upWithAccount(s, device);
		}

		const people = { warren, admin: await s.enter({}, state) };
		await newAdmin(s, people);
		people.manager = await s.enter({}, await customersTechnician(s, people));
		people.technician = await s.enter({}, await providersTechnician(s, people));
		await terminals(s, people);
		await reports(s, people);
		await auditLog(s, people);
		await showAll(people.admin);
		await preselections(s, people);
	},
};
