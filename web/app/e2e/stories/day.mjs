// A technician's day in the tour: the ten commonest tasks with their clicks, as an admin and as the
// manager of one customer. A demo's nodes refuse built-in actions, so a reboot and a patch job are
// signed and reach their machine, which then changes nothing.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { assert, desktop, phone, until, visible } from "../story.mjs";
import { startTour } from "../tour.mjs";
import { fake } from "./jobs.mjs";
import { button, card, dialog, field, row } from "./sensors.mjs";

const harbour = "Harbour Dental Practice";
const entry = (page, name) => page.locator(".nav > a").filter({ hasText: name });
const link = (within, name) => within.getByRole("link", { name }).first();
const tile = (page, what) => page.locator(".work .tile").filter({ hasText: what });
const counts = (page, what, count) => tile(page, what).locator(".big").getByText(count, { exact: true }).waitFor();
const loaded = (page) => until("the page has loaded", async () => (await page.locator("main h1").count()) > 0 && (await page.locator(".skeleton").count()) === 0);
const report = (page) => page.frameLocator(".report-frame").frameLocator("iframe");

/** Reviews a job, signs it, and waits for what a machine answers. */
async function reviewAndSign(page, reviewed, answer) {
	await button(page, "Review").click();
	await visible(dialog(page), reviewed);
	await button(page, "Sign and run").click();
	await visible(page.locator(".answers"), answer);
}

async function chooseAction(page, device, action) {
	await entry(page, "Devices").click();
	await button(page, `Actions on ${device}`).click();
	await page.getByRole("option", { name: action }).click();
}

async function search(page, text, found) {
	await page.keyboard.press("Control+k");
	await page.keyboard.type(text);
	await page.getByRole("option", { name: found }).first().click();
}

/** Each task with the most clicks that it may take from the overview. Typing is no click. */
const tasks = {
	async "answer a ticket in 3"({ page, ticket, warren }) {
		await tile(page, "Open tickets").click();
		await link(page, ticket.title).click();
		await page.locator("textarea:focus").waitFor();
		await page.keyboard.type("Please try again.");
		await button(page, "Send the answer").click();
		await until("the ticket is answered", () => JSON.parse(warren("tickets", "show", ticket.id, "--json")).state === "answered");
	},
	async "open a ticket's terminal in 3"({ page, ticket }) {
		await entry(page, "Tickets").click();
		await link(page, ticket.title).click();
		await page.locator("textarea:focus").fill("A draft");
		await button(page, "Terminal").click();
		await page.getByRole("tab", { name: /open ?xray-pc/ }).waitFor();
		await page.goBack();
		await page.locator('[data-kind="session"]').getByText("shell · xray-pc").waitFor();
		assert((await page.getByLabel("Answer or note").inputValue()) === "A draft", "the terminal has cost the draft");
		await page.getByLabel("Answer or note").clear();
	},
	async "find and close a ticket in 2"({ page, ticket }) {
		await search(page, ticket.title.toUpperCase(), ticket.id);
		await button(page, "Close the ticket").click();
		await button(page, "Reopen").waitFor();
	},
	async "acknowledge an alert in 2"({ page, warren }) {
		await tile(page, "Alerts").click();
		const alert = page.getByRole("listitem").filter({ hasText: "Black toner" });
		await button(alert, "Acknowledge").click();
		await visible(alert, "Acknowledged by");
		const [{ id }] = JSON.parse(warren("alerts", "silences", "--json"));
		warren("alerts", "silences", "end", id);
	},
	async "read a customer's report in 3"({ page }) {
		await entry(page, "Customers").click();
		await link(page, harbour).click();
		await card(page, "Monthly report").getByRole("link").last().click();
		await report(page).getByText(/Availability was 99\.9/).first().waitFor();
		assert((await page.locator(".customer-switch.on").count()) === 0, "reading a report has turned the customer switch");
	},
	async "reboot a machine in 5"({ page }) {
		await chooseAction(page, "xray-pc", "Reboot");
		await reviewAndSign(page, "power reboot", "this is a demo machine");
	},
	async "run a script in 5"({ page }) {
		await chooseAction(page, "xray-pc", "say-arguments");
		await field(page, "Arguments").and(page.locator(":focus")).waitFor();
		await page.keyboard.type(`one "two words" '$HOME'`);
		await reviewAndSign(page, "Runs on 1 device", "[one][two words][$HOME]");
	},
	async "patch a customer in 5"({ page }) {
		await entry(page, "Customers").click();
		await link(page, harbour).click();
		await button(page, "Install updates").click();
		await reviewAndSign(page, "Install all updates, remove old kernels, do not reboot", "this is a demo machine");
	},
	async "back a server up in 3"({ page }) {
		await entry(page, "Backups").click();
		await button(page, "Back up now: dental-server, practice-files").click();
		await visible(dialog(page), "Backed up 12 files");
		await button(dialog(page), "Done").click();
	},
	async "look up a password in 3"({ page }) {
		await search(page, "password", "Secrets");
		await row(page, "wifi").getByRole("button", { name: /^Open/ }).click();
		await button(dialog(page), "Open").click();
		await visible(dialog(page), "correct horse");
		await page.keyboard.press("Escape");
	},
};

async function doTasks(s, name, state, admin) {
	const page = await s.enter({}, state);
	const title = `The scanner of ${name} jams`;
	const { id } = JSON.parse(s.warrenIn(join(state, "../xray-pc"), "tickets", "ask", title, "--json"));
	await page.evaluate(() => addEventListener("pointerdown", () => window.clicks++, true));
	const taken = [];
	for (const [task, perform] of Object.entries(tasks)) {
		await s.go(page, "#/overview");
		await page.evaluate(() => (window.clicks = 0));
		await perform({ page, ticket: { id, title }, warren: admin });
		const clicks = await page.evaluate(() => window.clicks);
		assert(clicks <= Number(task.split(" ").at(-1)), `${name} needs ${clicks} clicks to ${task}`);
		taken.push(clicks);
	}
	s.measure(`clicks of ${name}`, taken.join(" "));
	return page;
}

/** The addresses of all pages in the side bar. */
async function pagesOf(page) {
	const addresses = new Set();
	for (const one of await page.locator(".nav > a").all()) {
		await one.click();
		await one.and(page.locator("[aria-current]")).waitFor();
		for (const hash of await page.locator(".nav a").evaluateAll((links) => links.map((a) => a.hash))) {
			addresses.add(hash);
		}
	}
	return [...addresses];
}

const details = ["#/customers/harbour", "#/customers/harbour/report", "#/devices/dental-server", "#/devices/reception-printer", "#/patches/vulnerabilities"];

/** No page is empty, has two rows of tabs, or has a finding of axe's default rules. */
async function everyPage(s, page) {
	const addresses = [...(await pagesOf(page)), ...details];
	assert(addresses.length > 30, `the side bar leads to ${addresses.length} pages`);
	for (const address of addresses) {
		await s.go(page, address);
		await loaded(page);
		await s.axe(page, address, ["best-practice"]);
		const tabRows = await page.locator("[role=tablist], .top nav").count();
		const contents = await page.locator("main").locator("td, [role=cell], li, canvas, iframe, form").count();
		const emptyParts = await page.locator("main .card .empty").allInnerTexts();
		// No machine waits to join, and no report is scheduled. Both pages have more to show.
		const isEmpty = contents === 0 || (emptyParts.length > 0 && !["#/invites", "#/reports"].includes(address));
		s.wrong.push(...(tabRows > 1 ? [`${address} has ${tabRows} rows of tabs`] : []), ...(isEmpty ? [`${address} is empty: ${emptyParts.join()}`] : []));
	}
}

/** Each tile leads to the list that it counts, for all, for a customer and for a device. */
async function tiles(s, page) {
	const lists = [
		["Alerts", "2", ".alerts > li"],
		["Open tickets", "4", ".ticket-queue tbody tr"],
		["Missing security updates", "3", ".grid-row"],
		["Missing backups", "4", "section:has(h2:text('Servers without a plan')) tbody tr"],
		["Failed jobs", "3", "main tbody tr"],
	];
	for (const [what, count, rows] of lists) {
		await s.go(page, "#/overview");
		await counts(page, what, count);
		await tile(page, what).click();
		await until(`the list has the ${count} of "${what}"`, async () => (await page.locator(rows).count()) === Number(count));
	}

	await s.go(page, "#/overview");
	await visible(card(page, "Health of the mesh"), /^All \d+ checks passed$/);
	assert((await card(page, "Health of the mesh").boundingBox()).height < 36, "the mesh's health takes more than one line");
	await tile(page, "Alerts").locator(".warn").waitFor();
	await row(card(page, "Health by customer"), "Lindner").locator(".attention.warn").getByText("1").waitFor();
	await s.show(page, "day-overview");
	await s.go(page, "#/customers");
	await row(page, harbour).locator(".badge.warn").waitFor();

	await s.go(page, "#/customers/harbour");
	await counts(page, "Open tickets", "2");
	await counts(page, "Missing security updates", "2");
	await counts(page, "Missing backups", "0");
	await link(card(page, "Tickets"), "The card terminal").waitFor();
	await link(card(page, "Backups"), /dental-server/).waitFor();
	await s.show(page, "day-customer");

	await s.go(page, "#/devices/bakery-server");
	await counts(page, "Missing backups", "1");
	await counts(page, "Failed jobs", "0");
	await s.go(page, "#/devices/reception-pc");
	await counts(page, "Missing security updates", "1");
	await counts(page, "Failed jobs", "1");
	await s.show(page, "day-device");
	await tile(page, "Open tickets").click();
	await until("only the device's ticket is listed", async () => (await page.locator(".ticket-queue tbody tr").count()) === 1);
}

/** Each tile says "unknown" while its own source fails, and the others keep their counts. */
async function unknownTiles(s, page) {
	const sources = {
		"AlertService/List": ["Alerts"],
		"DeskService/List": ["Open tickets", "Overdue tickets"],
		"PatchService/Count": ["Missing security updates"],
		"SnapshotService/List": ["Failed backups", "Missing backups"],
		"JobService/List": ["Failed jobs", "Waiting for approval"],
	};
	const unknown = () => page.locator(".work .tile:has(.unknown) .what").allInnerTexts();
	await s.go(page, "#/overview");
	for (const [procedure, expected] of Object.entries(sources)) {
		await page.route(`**/*.${procedure}`, (route) => route.abort());
		await page.reload();
		await until(`without ${procedure}, just its tiles are unknown`, async () => (await page.locator(".work .skeleton").count()) === 0 && (await unknown()).join() === expected.join());
		await page.unrouteAll();
	}
}

/** A weekly update is signed for the customer, with the server that a filter of today's list would leave out. */
async function recurringUpdates(s, page, warren) {
	await s.go(page, "#/customers/harbour");
	await tile(page, "Missing security updates").click();
	await button(page, "Update all (2)").click();
	await button(dialog(page), "Recurring").click();
	assert((await field(page, "Devices").inputValue()) === "customer:harbour", "the recurring job does not begin with the customer");
	await s.show(page, "day-recurring");
	await button(page, "Review").click();
	await visible(dialog(page), "Runs on 3 devices");
	await dialog(page).getByRole("button", { name: /^Sign/ }).click();
	await page.waitForURL(/#\/jobs\/\w/);
	const id = page.url().split("/").at(-1);
	const { scope } = JSON.parse(warren("job", "show", id, "--json"));
	assert(scope.join() === "customer:harbour", `the job is for ${scope.join()}`);
	warren("job", "cancel", id, "--yes");
	await button(page, "Show all customers").click();
}

/** A finding becomes exploited, a job is made for it, and its risk is accepted and no longer accepted. */
async function vulnerabilities(s, page, warren) {
	const findings = (...args) => JSON.parse(warren("patches", "vulnerabilities", "--all", "--json", ...args)).findings;
	await search(page, "cve", "Patches");
	await page.getByRole("tab", { name: "Vulnerabilities" }).click();
	await row(page, "CVE-0000-0001").getByText("fix available").waitFor();
	assert((await button(page, "Fix what is exploited").count()) === 0, "nothing is exploited yet");

	const catalogue = { dateReleased: new Date().toISOString(), count: 1, vulnerabilities: [{ cveID: "CVE-0000-0002" }] };
	warren("patches", "feeds", "import", s.file(JSON.stringify(catalogue)));
	await page.locator(".grid-row").first().filter({ hasText: "CVE-0000-0002" }).getByText("exploited").waitFor();
	await s.show(page, "vulnerabilities");

	await button(page, "Fix what is exploited").click();
	await visible(dialog(page), "A job updates hostname on");
	await dialog(page).getByRole("button", { name: /^Fix on \d+ machines/ }).click();
	await button(page, "Review").click();
	await visible(dialog(page), "Install the updates of hostname, do not reboot");
	assert(!(await dialog(page).innerText()).includes("xray-pc"), "the job covers a machine whose risk is accepted");
	await page.keyboard.press("Escape");
	await page.reload();

	await button(page, "CVE-0000-0002").click();
	await visible(dialog(page), "Yes, according to CISA");
	await s.show(page, "vulnerability");
	await button(dialog(page), "Accept the risk").click();
	await field(page, "Reason").fill("Nobody <b>calls</b> it");
	for (const machine of await dialog(page).getByRole("checkbox").all()) {
		await machine.check();
	}
	await button(dialog(page), "Accept the risk").click();
	await dialog(page).waitFor({ state: "detached" });
	await button(page, "CVE-0000-0002").waitFor({ state: "detached" });
	assert(findings("--cve", "CVE-0000-0002").every((f) => f.state === "accepted"), "the finding is still open");

	await page.getByLabel("Also accepted").check();
	await page.getByRole("searchbox").fill("office-pc");
	await button(page, "CVE-0000-0002").click();
	await visible(dialog(page), "anna: Nobody <b>calls</b> it");
	await button(dialog(page), "Withdraw the acceptance").click();
	await until("the finding is open again", () => findings("office-pc", "--cve", "CVE-0000-0002")[0].state === "fixable");

	await page.getByLabel("Rows").selectOption("Machines");
	await page.getByRole("searchbox").clear();
	await s.show(page, "vulnerable-machines");

	// An old list of CISA's makes the count of exploited findings a lower bound.
	const old = { ...catalogue, dateReleased: "2020-01-01T00:00:00Z", vulnerabilities: [{ cveID: "CVE-0000-0001" }] };
	warren("patches", "feeds", "import", "--force", s.file(JSON.stringify(old)));
	await page.reload();
	await row(page, "xray-pc").getByText("at least 1").waitFor();
	warren("patches", "feeds", "import", s.file(JSON.stringify(catalogue)));

	await link(page, "xray-pc").click();
	await row(page, "CVE-0000-0001").getByText("1", { exact: true }).waitFor();
	const [file] = await Promise.all([page.waitForEvent("download"), button(page, "CSV").click()]);
	assert(/^xray-pc,harbour,fixable,,CVE-0000-0001,/m.test(readFileSync(await file.path(), "utf8")), "the CSV lacks the finding");

	await button(page, "Remove a feed").click();
	await dialog(page).getByLabel("Feed", { exact: true }).selectOption("CISA KEV");
	await s.show(page, "remove-feed");
	await button(dialog(page), "Remove CISA KEV").click();
	await visible(page, "since CISA's list is missing");
	const left = JSON.parse(warren("patches", "feeds", "--json")).feeds.map((f) => f.name);
	assert(left.includes("debian") && !left.includes("kev"), `the feeds that are left are ${left}`);
}

async function powerShellFields(s, page) {
	await s.go(page, "#/scripts");
	await page.getByRole("button", { name: /recent-events/ }).click();
	await field(page, "Log").selectOption("Application");
	await field(page, "Newest").fill("5");
	await field(page, "Devices").fill("xray-pc");
	await s.show(page, "day-powershell");
	await button(page, "Review").click();
	await visible(dialog(page), "-Log Application -Newest 5");
	await button(page, "Cancel").click();
}

async function changePlanAndDeadlines(s, page, warren) {
	warren("snapshots", "plans", "set", "practice-files", "--exclude", "*.tmp");
	await s.go(page, "#/backups");
	await page.reload();
	await button(page, "Edit practice-files").click();
	await field(page, "Restore within (minutes)").fill("45");
	await button(page, "Sign and save").click();
	await row(page, "dental-server").getByText("at most 45 min").waitFor();
	assert(warren("snapshots", "plans", "--json").includes("*.tmp"), "editing the plan has dropped its exclusion");

	await s.go(page, "#/customers/harbour");
	await button(page, "Edit").click();
	await field(page, "Answer tickets within (hours)").fill("8");
	await button(page, "Sign and save").click();
	await visible(card(page, "About this customer"), "8 h, critical ones 4 h");
	await link(card(page, "Tickets"), /The card terminal.*in [78] hr/).waitFor();

	warren("shell", "dental-server", "-t", "--", "true");
	await s.go(page, "#/audit");
	await page.getByRole("searchbox").fill("session ended");
	await row(page, "recorded").first().waitFor();
	assert((await page.getByText("with the hash").count()) === 0, "the list has a recording's hash");
	const [file] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: /^Export \d+ record/ }).click()]);
	assert(readFileSync(await file.path(), "utf8").includes('"session ended","anna","dental-server"'), "the export lacks the session");
}

/** A report is a controller's word. It runs no script, and neither loads nor opens anything. */
async function hostileReport(s, state) {
	const context = await s.browser.newContext();
	s.contexts.push(context);
	const page = await context.newPage();
	const asked = [];
	await context.route("**/leak*", (route) => route.fulfill({ body: String(asked.push(route.request().url())) }));
	await page.goto(s.warrenIn(state, "console", "--no-open"));
	const leak = `${new URL(page.url()).origin}/leak`;
	const html = `<meta http-equiv=refresh content="0;url=${leak}"><p style="width:7px">unchanged</p><img src="${leak}"><script>document.querySelector("p").remove()</script><a href="${leak}">go</a>`;
	await fake(page, "report", "ReportService/Render", "RenderedReportSchema", { filename: "r.html", content: new TextEncoder().encode(html) });
	await s.go(page, "#/customers/harbour/report");
	const { width } = await report(page).getByText("unchanged").boundingBox();
	assert(width === 7, "the report has lost its style");
	const refused = page.waitForEvent("console", (message) => message.text().startsWith("Refused to frame") || message.text().startsWith("Framing"));
	await report(page).getByText("go").click();
	await refused;
	assert(asked.length === 0, `the report has asked for ${asked.join()}`);
}

async function onAPhone(s, page) {
	await page.setViewportSize(phone);
	for (const [address, name] of Object.entries({ devices: "dental-server", tickets: "The card terminal", patches: "reception-pc" })) {
		await s.go(page, `#/${address}`);
		await row(page, name).getByText(harbour).first().waitFor();
		const { y } = await page.locator(".grid-row, tbody tr").first().boundingBox();
		assert(y < 360, `the first row of ${address} is ${y} pixels down`);
		await s.picture(page, `day-${address}-phone`);
	}
	await button(page, "Menu").click();
	await link(dialog(page), "Secrets").click();
	await page.getByRole("heading", { name: "Secrets", level: 1 }).waitFor();
	await page.setViewportSize(desktop);
}

/** The manager's counts, cards and search have nothing of the other customer's, or of the provider's own. */
async function confined(s, page) {
	await s.go(page, "#/overview");
	for (const [what, count] of Object.entries({ Alerts: "1", "Open tickets": "2", "Missing security updates": "2", "Missing backups": "0" })) {
		await counts(page, what, count);
	}
	for (const address of [...(await pagesOf(page)), ...details, "#/tickets?view=all", "#/jobs?view=lately", "#/backups?view=missing", "#/patches/vulnerabilities?by=machine"]) {
		await s.go(page, address);
		await loaded(page);
		const [seen] = /lindner|bakery|office-pc|new colleague|fibre/i.exec(await page.content()) ?? [];
		assert(seen === undefined, `the manager sees "${seen}" at ${address}`);
	}
	await page.keyboard.press("Control+k");
	const searched = page.waitForResponse((response) => response.url().endsWith("DeskService/List") && response.request().postDataBuffer().includes("colleague"));
	await page.keyboard.type("colleague");
	assert(!(await (await searched).body()).includes("colleague"), "the search finds another customer's ticket");
	await page.keyboard.press("Escape");
}

async function outage(s, page, dir) {
	await s.go(page, "#/overview");
	await counts(page, "Failed backups", "0");
	s.warren("demo", "stop", "controllers", "--dir", dir);
	await until("no tile says 0", async () => (await page.locator(".work .tile").count()) === 8 && (await page.locator(".work .none").count()) === 0);
	await counts(page, "Open tickets", "unknown");
	await s.show(page, "day-outage");
}

export const day = {
	async day(s) {
		const dir = s.folder();
		const tour = startTour(s.bin, dir);
		s.children.push(tour.process);
		await tour.ready();
		const [anna, ben] = ["anna-laptop", "ben-laptop"].map((name) => join(dir, name));
		assert(existsSync(join(dir, "xray-pc", "demo")), "xray-pc would carry out a reboot");
		s.mesh = { state: anna, dir };
		const warren = (...args) => s.warren(...args);

		const visitor = await s.enter();
		await counts(visitor, "Missing security updates", "3");
		await everyPage(s, visitor);
		await s.go(visitor, "#/access");
		await row(visitor, harbour).getByText("Manager").waitFor();
		await visitor.close();

		warren("technicians", "grant", "ben", "--on", "customer:harbour", "--verb", "*", "--user", "*", "--user", "root", "--register", "write", "--yes");
		warren("secrets", "add", "wifi", "--customer", "harbour", "--reader", "anna,ben", "--secret-file", s.file("correct horse"));
		warren("script", "add", s.file("#!/bin/sh\n# --- warren\n# name: say-arguments\n# ---\nprintf '[%s]' \"$@\"\n"), "--shared");
		const admin = await doTasks(s, "anna", anna, warren);
		const manager = await doTasks(s, "ben", ben, warren);

		// Beside the two jobs of her own that the demo has refused, the admin gets one of the manager's that fails.
		s.warrenIn(ben, "run", "xray-pc", "--name", "fails", "--yes", "--", "false");
		await confined(s, manager);
		await manager.close();
		for (const part of [tiles, unknownTiles, recurringUpdates, powerShellFields, changePlanAndDeadlines, onAPhone, vulnerabilities]) {
			await part(s, admin, warren);
		}
		await hostileReport(s, anna);
		await outage(s, admin, dir);
	},
};
