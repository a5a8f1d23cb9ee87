// What lies beside the main tasks: a second person, a failed call, a search by what is shown, the keyboard.
// WARREN_PARTS narrows it to the parts whose names match.
import { userInfo } from "node:os";
import { json } from "../outside.mjs";
import { tourWithPeople } from "../people.mjs";
import { assert, phone, rows, terminal, until, visible } from "../story.mjs";
import { switchTo } from "./customers.mjs";
import { button, card, dialog, field, row } from "./sensors.mjs";

const alert = (page) => page.getByRole("alert");
const toast = (page, text) => page.locator(".toast").getByText(text).first().waitFor();
const absent = async (locator, what) => assert((await locator.count()) === 0, `${what} is there`);
const focusIs = (page, selector) => until(`the focus is on ${selector}`, () => page.evaluate((wanted) => document.activeElement.matches(wanted), selector));

async function leaveDialog(page) {
	await button(dialog(page), "Cancel").click();
	await dialog(page).waitFor({ state: "detached" });
}

/** Lets the node carry out the next call of a procedure, and loses its answer. */
const loseAnswer = (page, procedure) => page.route(`**/*${procedure}`, (route) => route.fetch().then(() => route.abort()), { times: 1 });

async function searches(s, { admin }) {
	await s.go(admin, "#/devices");
	const shown = async (text, name) => {
		await admin.locator("[data-filter]").fill(text);
		await row(admin, name).waitFor();
		await until(`"${text}" narrows the list`, async () => (await row(admin, "hq-1").count()) === 0);
	};
	await shown(" CAFE  bakery ", "office-pc");
	await shown("café", "freezer.bakehouse");
	await shown("Harbour Dental", "xray-pc");
	await s.go(admin, "#/alerts");
	await admin.getByRole("searchbox").fill("dental practice");
	await visible(admin, "Black toner");
}

async function managersMachines(s, { manager }) {
	await s.go(manager, "#/devices");
	await row(manager, "xray-pc").waitFor();
	await absent(row(manager, "xray-pc").getByText("no access"), "no access");
	await s.go(manager, "#/devices/xray-pc");
	await manager.locator(".work .tile").first().waitFor();
	await absent(button(manager, "Terminal"), "a terminal without a grant");
	await manager.getByRole("tab", { name: "Inventory" }).click();
	await manager.getByRole("searchbox").waitFor();
	await s.go(manager, "#/customers/harbour");
	await visible(manager, "5 of 5 online");

	const job = s.warren("job", "create", "xray-pc", "--user", userInfo().username, "--yes", "--", "echo", "hi");
	await s.go(manager, `#/jobs/${job}`);
	await visible(manager, "Its output of 3 B is not shown");
}

async function sourceForm(s, { admin, manager }) {
	const target = `127.0.0.1:${await s.freePort()}`;
	const fill = async (page, name) => {
		await s.go(page, "#/sources?add");
		await field(page, "Kind").selectOption("tcp");
		await field(page, "Target").fill(target);
		await field(page, "Name").fill(name);
	};

	// The manager's source gets the customer's code, and can be edited from its own page.
	await fill(manager, "bens");
	await field(manager, "Customer").selectOption("harbour");
	await field(manager, "Site").fill("Quay Street");
	await button(manager, "Sign and save").click();
	await toast(manager, "Source saved as bens-harbour");
	await s.go(manager, "#/devices");
	await row(manager, "bens-harbour").waitFor();
	await s.go(manager, "#/devices/bens-harbour/facts");
	await button(card(manager, "Source"), "Edit").waitFor();

	await fill(admin, "lonely");
	await button(admin, "Test").click();
	await visible(alert(admin), "Nothing would poll this source.");
	await focusIs(admin, "[aria-invalid=true]");
	assert((await field(admin, "Pollers").getAttribute("aria-invalid")) === "true", "the field of the pollers is not marked");
	await field(admin, "Pollers").fill("hq-1");
	await dialog(admin).getByText("More options").click();
	await field(admin, "Time limit").fill("soon");
	await button(admin, "Sign and save").click();
	await visible(alert(admin), "Nothing was changed.");
	assert((await field(admin, "Time limit").getAttribute("aria-invalid")) === "true", "the wrong option is not marked");
	assert(!(await alert(admin).innerText()).includes("--"), "the error names a flag");

	// The answer is lost after the source has been stored.
	await field(admin, "Time limit").clear();
	await loseAnswer(admin, "SourceService/Save");
	await button(admin, "Sign and save").click();
	await visible(alert(admin), "It is not known whether the change was made.");
	await leaveDialog(admin);
	await button(admin, "Remove lonely").click();
	await button(dialog(admin), "Remove").click();
	await row(admin, "lonely").waitFor({ state: "detached" });
	await focusIs(admin, "main *");
}

async function sensors(s, { admin }) {
	await s.go(admin, "#/compare/freezer.bakehouse/cold-room.bakehouse");
	for (const value of ["temperature", "humidity"]) {
		await admin.getByRole("heading", { name: value }).waitFor();
	}

	await s.go(admin, "#/devices?class=sensor");
	await button(admin, "Select all 5").focus();
	await admin.keyboard.press("Enter");
	await focusIs(admin, "main *");
	await button(admin, "Set area").click();
	await field(admin, "Area").fill("cellar");
	await dialog(admin).getByLabel("Also for sensors that match later").check();
	await button(admin, "Review").click();
	await visible(dialog(admin), "This job also reaches devices that come later");
	await admin.reload();

	await button(admin, "Select all 5").click();
	await admin.getByLabel("Select freezer.bakehouse").uncheck();
	await visible(admin, "4 selected");
	await button(admin, "Forget").click();
	await visible(dialog(admin), "cold-room.bakehouse");
	await absent(dialog(admin).getByText("freezer.bakehouse"), "the unticked sensor");
	await leaveDialog(admin);
}

async function sites(s, { admin }) {
	s.warren("gateway", "adopt", "till", "127.0.20.9", "--gateway", "bakery-server", "--yes");
	const site = json(s, s.mesh.state, "gateway", "sites").find((one) => one.name.includes("Market"));
	await s.go(admin, `#/sites/${site.label}/routes`);
	await button(admin, "Remove 127.0.20.0/24").click();
	await visible(dialog(admin), "These hosts lose their virtual address and their name in DNS: till.");
	await leaveDialog(admin);

	await s.go(admin, `#/sites/${site.label}/hosts`);
	await button(admin, "Adopt host").click();
	await field(admin, "Name").fill("bakehouse");
	await field(admin, "Address in the LAN").fill("127.0.20.10");
	await button(admin, "Review").click();
	await visible(alert(admin), "The name “bakehouse” is in use already.");
	await leaveDialog(admin);

	await s.go(admin, `#/sites/${site.label}/clients`);
	await button(admin, "Add client").click();
	await field(admin, "Name").fill("phone");
	await field(admin, "Endpoint").fill("no endpoint");
	await button(admin, "Sign and save").click();
	await visible(alert(admin), "such as vpn.example.org:51820");
	await leaveDialog(admin);
}

async function tickets(s, { admin, auditor }) {
	const asker = `${s.mesh.dir}/xray-pc`;
	const { id } = json(s, asker, "tickets", "ask", "The screen flickers");
	await s.go(auditor, `#/tickets/${id}`);
	await visible(auditor, "Timeline");
	await absent(auditor.getByRole("textbox"), "a field for the auditor");
	await absent(button(auditor, "Terminal"), "a terminal for the auditor");

	const assigneesOf = async (ticket) => {
		await s.go(admin, `#/tickets/${ticket}`);
		await admin.locator(".command").getByText(ticket).waitFor();
		await admin.getByLabel("Assignee").getByText("anna").waitFor({ state: "attached" });
		return (await admin.getByLabel("Assignee").locator("option").allInnerTexts()).join();
	};
	const atTheBakery = await assigneesOf(json(s, s.mesh.state, "tickets", "open", "The till is slow", "--device", "office-pc").id);
	const atThePractice = await assigneesOf(id);
	assert(atTheBakery === "Nobody,anna,owner" && atThePractice === "Nobody,anna,ben,cem,owner", `the assignees are ${atTheBakery} and ${atThePractice}`);

	await admin.getByLabel("Answer or note").fill("Is it still so?");
	await admin.reload();
	assert((await admin.getByLabel("Answer or note").inputValue()) === "Is it still so?", "a reload has lost the answer");
	await admin.getByLabel("Answer or note").clear();

	// A reply arrives while the page does not hear of it.
	await admin.route("**/*DeskService/Get", (route) => route.abort());
	s.warrenIn(asker, "tickets", "reply", id, "Now it is black.");
	await until("the reply has arrived", () => json(s, s.mesh.state, "tickets", "show", id).timeline.some((e) => e.kind === "reply"));
	await Promise.all([admin.waitForResponse("**/*DeskService/Write"), button(admin, "Close the ticket").click()]);
	await admin.unrouteAll();
	await visible(admin, "so the ticket stayed open");
}

async function proposals(s, { admin }, people) {
	const ticket = json(s, s.mesh.state, "tickets", "open", "The cards are declined", "--device", "xray-pc").id;
	const propose = (...flags) => s.warrenIn(people.manager, "job", "create", "xray-pc", "--propose", "--user", userInfo().username, ...flags, "--", "true");
	propose("--name", "fix-card", "--reason", `As asked in ${ticket}`);
	propose("--name", "late", "--reason", "After hours", "--at", `${new Date(Date.now() + 86_400_000).toLocaleDateString("sv")}T23:00`);

	await s.go(admin, "#/overview");
	await admin.locator(".work .tile").filter({ hasText: "Waiting for approval" }).getByText("3 jobs").click();
	await button(row(admin, "late"), "Review").click();
	await absent(admin.getByText("No results"), "an empty list below the proposals");
	await button(dialog(admin), "Sign and schedule").waitFor();
	await visible(dialog(admin), "23:00");
	await absent(dialog(admin).getByText("schedule.at"), "a raw term");
	await button(dialog(admin), "Later").click();

	await button(row(admin, "fix-card"), "Review").click();
	await button(dialog(admin), "Sign and run").click();
	await admin.waitForURL(/#\/jobs\/\w+/);
	await focusIs(admin, "main, main *");
	await s.go(admin, `#/tickets/${ticket}`);
	await admin.locator('[data-kind="job"]').waitFor();

	await admin.route("**/*JobService/Get", () => {});
	await s.go(admin, "#/jobs/0123456789ab");
	await admin.getByRole("heading", { name: "Job", level: 1 }).waitFor();
	await admin.unrouteAll({ behavior: "ignoreErrors" });
}

async function doubtfulAcknowledgement(s, { admin }) {
	await s.go(admin, "#/alerts");
	const toner = admin.getByRole("listitem").filter({ hasText: "Black toner" });
	await admin.route("**/*AlertService/List", (route) => route.abort());
	await loseAnswer(admin, "SilenceService/Acknowledge");
	await button(toner, "Acknowledge").click();
	await visible(toner, "It is not known whether the change was made.");
	await admin.unrouteAll();
	await visible(toner, "Acknowledged by anna");
	await toner.getByRole("alert").waitFor({ state: "detached" });
}

async function forms(s, { admin, technician }) {
	await s.go(technician, "#/secrets");
	await button(technician, "Add secret").click();
	await dialog(technician).getByLabel("anna").waitFor();
	assert((await field(technician, "Customer").inputValue()) === "harbour", "the form does not begin with his only customer");
	await leaveDialog(technician);
	await s.go(admin, "#/secrets");
	await button(admin, "Add secret").click();
	await field(admin, "Customer").selectOption("lindner");
	await dialog(admin).getByLabel("owner").waitFor();
	await absent(dialog(admin).getByLabel("cem"), "a reader who would be refused");
	await leaveDialog(admin);

	await s.go(admin, "#/customers/harbour");
	await button(admin, "Change access").click();
	await visible(dialog(admin), "As an admin, anna reads and writes the whole register.");
	await absent(field(admin, "Register for anna"), "a closed register for an admin");
	await field(admin, "ben").selectOption("Support");
	await field(admin, "Record the terminals and desktops of ben").check();
	await field(admin, "Register for ben").selectOption("Read and write");
	await s.show(admin, "matrix-register");
	const apply = async () => {
		await button(admin, "Review").click();
		await dialog(admin).locator("footer .main-act").getByText("Review").waitFor({ state: "detached" });
		await dialog(admin).locator("footer .main-act").click();
		await dialog(admin).waitFor({ state: "detached" });
		await toast(admin, "The new policy is in force");
		return s.warren("policy", "show");
	};
	const granted = await apply();
	assert(/"ben".*"record": *true/.test(granted) && /"ben".*"register": "write"/.test(granted), `the policy is ${granted}`);
	await s.go(admin, "#/access");
	await admin.getByRole("button").filter({ hasText: /Manager.*Support.*recorded.*writes the register/i }).click();
	await field(admin, "Register for ben").selectOption("Closed");
	assert(!/"ben".*"register"/.test(await apply()), "the register is still open");

	await s.go(admin, "#/patches/vulnerabilities");
	await button(admin, "CVE-0000-0002").click();
	await button(dialog(admin), "Accept the risk").click();
	assert(await button(dialog(admin), "Accept the risk").isDisabled(), "the machines of two customers are ticked unasked");
	await field(admin, "Reason").fill("Nobody calls it");
	await dialog(admin).getByLabel(/^office-pc/).check();
	await button(dialog(admin), "Accept the risk").click();
	await dialog(admin).waitFor({ state: "detached" });
	const stateOn = (machine) => json(s, s.mesh.state, "patches", "vulnerabilities", machine, "--all", "--cve", "CVE-0000-0002").findings[0].state;
	await until("one machine's risk is accepted", () => stateOn("office-pc") === "accepted");
	assert(stateOn("bakery-server") !== "accepted", "the risk is accepted on another machine too");

	s.warren("invite", "--role", "technician");
	await s.go(admin, "#/invites");
	await switchTo(admin, "Lindner Bakery & Café");
	await visible(admin, /\d+ more (is|are) hidden/);
	await s.go(admin, "#/jobs");
	await visible(card(admin, "Proposed jobs"), /\d+ more (is|are) hidden/);
	await button(admin, "Show them").click();
	await row(admin, "late").waitFor();
}

async function terminals(s, { admin, technician }) {
	await s.go(technician, "#/terminal");
	await button(technician, "New terminal").click();
	await technician.getByRole("combobox", { name: "Device" }).fill("nowhere");
	await visible(dialog(technician), "No such device is online");
	await technician.getByRole("combobox", { name: "Device" }).fill(" Xray-PC");
	await field(technician, "User on the device").fill(userInfo().username);
	await button(technician, "Open").click();
	await technician.getByRole("tab", { name: /open ?xray-pc/ }).waitFor();
	await focusIs(technician, ".xterm-helper-textarea");

	await technician.evaluate(() => navigator.clipboard.writeText("my password"));
	await button(technician, "Copy the selection").click();
	assert((await technician.evaluate(() => navigator.clipboard.readText())) === "my password", "copying nothing has emptied the clipboard");

	await technician.keyboard.type("echo rea''dy; cat\n");
	await visible(rows(technician), "ready");
	await technician.evaluate(() => navigator.clipboard.writeText("first\nsecond\n"));
	await button(technician, "Paste").click();
	await visible(technician, "Paste 2 lines?");
	await button(dialog(technician), "Paste").click();
	await focusIs(technician, ".xterm-helper-textarea");

	// An offer shows although another terminal is open.
	await terminal(s, admin, "xray-pc");
	await button(admin, "Hand over").click();
	await admin.getByLabel("Colleague").selectOption("cem");
	await button(dialog(admin), "Hand over").click();
	await button(technician.getByRole("status"), "Take over").waitFor();

	const { id } = json(s, s.mesh.state, "sessions", "--machine", "xray-pc").find((one) => one.technician === "cem");
	s.warren("sessions", "end", id, "--reason", "wrong machine", "--yes");
	await visible(technician, "The session was ended by admin anna");
	await absent(button(technician, "Resume here"), "an offer to resume what is gone");
}

async function history(s, { admin }) {
	await s.go(admin, "#/sessions/history");
	await row(admin, "ended by anna: wrong machine").waitFor();
	await admin.getByRole("link", { name: "Play" }).first().waitFor();

	await terminal(s, admin, "xray-pc");
	await terminal(s, admin, "office-pc");
	await button(admin, "New terminal").click();
	await admin.getByRole("combobox", { name: "Device" }).fill("xray-pc");
	await button(admin, "Open").click();
	await admin.getByRole("tab", { name: /xray-pc 2/ }).waitFor();

	await s.go(admin, "#/overview");
	await admin.keyboard.press("Control+k");
	await admin.keyboard.type("Backups");
	await admin.keyboard.press("Enter");
	await admin.getByRole("heading", { name: "Backups", level: 1 }).waitFor();
	await focusIs(admin, "main, main *");
}

async function onAPhone(s, _, people) {
	const page = await s.enter({ locale: "de-DE", viewport: { ...phone, height: 600 } }, people.manager);
	await s.go(page, "#/patches/vulnerabilities");
	await page.locator(".grid-row").first().scrollIntoViewIfNeeded();
	assert((await page.locator(".grid-body").boundingBox()).height >= 40, "the table has no room for a row");

	const admin = await s.enter({ locale: "de-DE", viewport: phone }, people.admin);
	await s.go(admin, "#/register/contracts");
	await admin.locator("tbody tr").first().waitFor();
	const filled = await admin.locator("tbody tr").first().locator("td:visible").allInnerTexts();
	assert(filled.filter((text) => text.trim() !== "").length >= 3, `a contract shows only ${filled.join()}`);
}

async function withoutControllers(s, { admin }) {
	s.warren("demo", "stop", "controllers", "--dir", s.mesh.dir);
	await s.go(admin, "#/recordings");
	await visible(admin, "None of the 3 controllers is responding");
	await s.go(admin, "#/invites?make");
	await dialog(admin).locator(".main-act").click();
	await visible(alert(admin), "No controller is responding.");
	await visible(alert(admin), "Nothing was changed.");
}

export const again = {
	async again(s) {
		const people = await tourWithPeople(s);
		const parts = [searches, managersMachines, sourceForm, sensors, sites, tickets, proposals, doubtfulAcknowledgement, forms, terminals, history, onAPhone, withoutControllers];
		// Each part gets new tabs, so that one failure does not hide the others.
		for (const part of parts.filter(({ name }) => name.match(process.env.WARREN_PARTS ?? ""))) {
			const pages = {};
			for (const [person, state] of Object.entries(people)) {
				pages[person] = await s.enter({}, state);
				pages[person].on("dialog", (question) => void question.accept());
			}
			await part(s, pages, people).catch(async (error) => {
				const visited = Object.values(pages).filter((page) => !/#\/(overview)?$|\/$/.test(page.url()));
				const texts = await Promise.all(visited.map(async (page) => `${page.url()} says: ${await page.locator("main, [role=dialog]").last().innerText()}`));
				s.wrong.push(`${part.name}: ${error.stack}`, ...texts.map((text) => text.replace(/\s+/g, " ").slice(0, 1000)));
			});
			await Promise.all(s.contexts.splice(0).map((context) => context.close()));
		}
	},
};
