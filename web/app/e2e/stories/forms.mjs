// Standing work from forms, its hand-over, and the end of a customer, in a mesh of its own. Its
// machines are all this one, so software and updates of warren are reviewed and never signed.
import { execFileSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { userInfo } from "node:os";
import { assert, until, visible } from "../story.mjs";
import { switchTo } from "./customers.mjs";

const button = (within, name) => within.getByRole("button", { name, exact: true });
const dialog = (page) => page.getByRole("dialog");
const field = (page, label) => dialog(page).getByLabel(label, { exact: true });
const jobsOf = (s, hq) => JSON.parse(s.warrenIn(hq, "job", "list", "--json")).map((j) => `${j.name} ${j.author} ${j.state}`);

export async function up(s, state) {
	s.start(state, "up", "--loopback", "--listen", `:${await s.freePort()}`, "--console", `127.0.0.1:${await s.freePort()}`);
	await until("the node is ready", () => JSON.parse(s.warrenIn(state, "status", "--json")).ready);
	return state;
}

export function enrol(s, hq, name, ...flags) {
	const state = s.folder();
	s.warrenIn(state, "join", JSON.parse(s.warrenIn(hq, "invite", "--json", ...flags)).link, "--yes", "--no-wait", "--name", name, ...(flags.includes("technician") ? ["--person", name] : []));
	s.warrenIn(hq, "approve", name, "--yes");
	return up(s, state);
}

async function newJob(s, page, item) {
	await s.go(page, "#/jobs");
	await button(page, "New job").click();
	await page.getByRole("menuitem", { name: item }).click();
}

async function sign(page) {
	await button(page, "Sign and schedule").click();
	await dialog(page).waitFor({ state: "detached" });
}

async function standing(s, page, hq) {
	await newJob(s, page, "Add a check");
	assert((await field(page, "Devices").inputValue()) === "customer:acme", "the form does not begin with the chosen customer");
	await field(page, "Command").fill("true");
	await field(page, "Name of the check").fill("alive");
	await s.show(page, "job-check");
	await button(page, "Review").click();
	await sign(page);
	await button(page, "Change").click();
	await field(page, "Interval").selectOption("1 hour");
	await button(page, "Review").click();
	await dialog(page).getByText("checked at intervals of 1 hour").waitFor();
	await dialog(page).getByText("checked at intervals of 5 minutes").waitFor();
	await s.show(page, "job-change");
	await sign(page);
	await until("one check has replaced the other", () => jobsOf(s, hq).sort().join() === "alive owner active,alive owner cancelled");

	await newJob(s, page, "Add a remediation");
	await field(page, "What it runs").selectOption("command");
	await field(page, "Command").fill("echo mend");
	await field(page, "Alert").selectOption("CheckFailing");
	await button(page, "Review").click();
	await sign(page);
	await visible(page, "when the alert CheckFailing fires · at most 1 run within 1 hour");

	await newJob(s, page, "Install software");
	await field(page, "Devices").fill("till, hq");
	await field(page, "Packages").fill("htop\nvim");
	await button(page, "Recurring").click();
	await field(page, "Repeat").selectOption("weekly");
	await button(page, "Tu").click();
	await s.show(page, "job-software");
	await field(page, "Repeat").selectOption("nth");
	await field(page, "Weekday").selectOption("Tuesday");
	await field(page, "Time").fill("02:30");
	await button(page, "Review").click();
	await visible(page, "software install htop vim");
	await visible(page, "On the second Tuesday of each month at 02:30");
	await visible(page, "1 device does not belong to Acme");
	await button(page, "Cancel").click();
}

async function update(s, page, hq) {
	const dir = dirname(s.folder());
	mkdirSync(join(dir, "warren-1.2.0"));
	writeFileSync(join(dir, "warren-1.2.0/warren"), Buffer.concat([Buffer.from("7f454c4602010100000000000000000002003e00", "hex"), randomBytes(1_200_000)]));
	execFileSync("tar", ["czf", "new.tar.gz", "warren-1.2.0"], { cwd: dir });
	writeFileSync(join(dir, "bad.deb"), "no package");
	writeFileSync(join(dir, "warren-device_poller.zst"), "a program");
	await newJob(s, page, "Update warren");
	await field(page, "Packages of warren").setInputFiles(join(dir, "bad.deb"));
	await visible(page, "it is not a deb, rpm, tar.gz or zip package of warren");
	await field(page, "Packages of warren").setInputFiles([join(dir, "new.tar.gz"), join(dir, "warren-device_poller.zst")]);
	await visible(page, "Version 1.2.0 is ready.");
	assert(existsSync(join(hq, "fleet/updates", createHash("sha256").update("a program").digest("hex"))), "the program of small packages was not uploaded");
	await s.show(page, "job-update");
	await button(page, "Review").click();
	await visible(page, "warren update 1.2.0 amd64.");
	await visible(page, "Gateways and controllers last");
	await button(page, "Cancel").click();
}

async function handOver(s, page, hq) {
	const anna = await enrol(s, hq, "anna", "--role", "technician");
	const user = ["--user", userInfo().username];
	s.warrenIn(hq, "technicians", "grant", "anna", "--on", "hq", "--verb", "run", ...user, "--yes");
	for (const name of ["backup", "toy"]) {
		await until("anna may run jobs", () => s.warrenIn(anna, "job", "create", "hq", "--every", "@yearly", "--name", name, ...user, "--yes", "--json", "--", "true"));
	}
	s.warrenIn(hq, "technicians", "grant", "anna", "--on", "customer:acme", "--verb", "view", "--yes");
	const password = join(anna, "password");
	writeFileSync(password, "hunter2");
	s.warrenIn(hq, "secrets", "add", "router", "--reader", "anna", "--secret-file", password, "--customer", "acme");
	const ticket = JSON.parse(s.warrenIn(hq, "tickets", "open", "Paper jam", "--device", "hq", "--json")).id;
	s.warrenIn(hq, "tickets", "assign", ticket, "anna");
	await s.go(page, "#/technicians");
	await button(page, "Show all customers").click(); // anna's machine is not Acme's
	await button(page.getByRole("row").filter({ hasText: "anna" }), "Revoke").click();
	await dialog(page).getByRole("checkbox", { name: /backup/ }).check();
	await field(page, "Reason").fill("left the firm");
	await visible(page, "Without anna, nobody can open these secrets");
	await dialog(page).getByText("Paper jam").waitFor();
	await s.show(page, "technician-remove");
	await button(dialog(page), "Revoke").click();
	await visible(page, "Took over 1 item");
	const jobs = jobsOf(s, hq);
	assert(jobs.includes("backup owner active") && jobs.includes("toy anna stopped"), `the jobs are ${jobs}`);
	assert(!s.warrenIn(hq, "policy", "show").includes("anna"), "the policy still names anna");
	assert(JSON.parse(s.warrenIn(hq, "tickets", "show", ticket, "--json")).assignee === "", "her ticket is not freed");

	await switchTo(page, "Acme");
	await s.go(page, "#/jobs");
	await page.getByRole("link", { name: "echo mend" }).waitFor();
	assert((await page.getByRole("link", { name: "toy" }).count()) === 0, "a job that is not the customer's is listed");
}

export const forms = {
	async forms(s) {
		const hq = s.folder();
		s.warrenIn(hq, "init", "--name", "forms", "--node", "hq");
		await up(s, hq);
		s.warrenIn(hq, "customers", "add", "acme", "--name", "Acme", "--yes");
		await enrol(s, hq, "till", "--customer", "acme");
		const page = await s.enter({}, hq);
		await switchTo(page, "Acme");
		await standing(s, page, hq);
		await update(s, page, hq);
		await handOver(s, page, hq);

		await s.go(page, "#/customers/acme");
		await button(page, "Offboard").click();
		await field(page, "Type acme to confirm").fill("acme");
		assert(await button(dialog(page), "Offboard").isDisabled(), "a customer can be ended without an export");
		await Promise.all([page.waitForEvent("download"), button(page, "Save report and export").click()]);
		await s.show(page, "offboard");
		await button(dialog(page), "Offboard").click();
		await visible(page, "Acme is offboarded.");
		assert(!jobsOf(s, hq).includes("alive owner active"), "their check goes on");
	},
};
