// What a provider's admin is shown before signing: many waiting machines, their own access at a
// customer, a machine that changes its customer, and a window that lasts. Then the pages that name
// customers and follow the switch. It has a mesh of its own.
import { assert, editOrRevoke, finding, until, visible } from "../story.mjs";
import { switchTo } from "./customers.mjs";
import { fake } from "./jobs.mjs";
import { button, dialog } from "./sensors.mjs";
import { up } from "./week.mjs";

const longName = "a-machine-whose-name-has-all-sixty-three-letters-it-is-allowed1";
const closed = (page) => dialog(page).waitFor({ state: "detached" });

function join(s, warren, name, ...terms) {
	const { link } = JSON.parse(warren("invite", "--json", ...terms));
	const state = s.folder();
	s.warrenIn(state, "join", link, "--yes", "--no-wait", "--name", name);
	return state;
}

async function approveAll(s, page, warren) {
	const pc = join(s, warren, "pc", "--customer", "north", "--tag", "desk");
	join(s, warren, longName, "--customer", "north", "--site", "Office");
	join(s, warren, "box", "--customer", "north", "--role", "gateway", "--site", "Office");
	await s.go(page, "#/invites");
	await button(page, "Approve 2 machines").click();
	await dialog(page).getByText(longName).waitFor();
	await s.show(page, "approve-all");
	join(s, warren, "late", "--customer", "north");
	await button(dialog(page), "I expect them, approve").click();
	await closed(page);
	const waiting = JSON.parse(warren("pending", "--json")).map((claim) => claim.name);
	assert(waiting.toSorted().join() === "box,late", `these still wait: ${waiting.join()}`);
	warren("approve", "box", "--yes");
	await up(s, pc);
}

async function ownAccess(s, page, warren) {
	warren("gateway", "adopt", "printer", "192.168.1.9", "--gateway", "box", "--yes");
	await s.go(page, "#/customers/north");
	await button(page, "Change access").click();
	const chosen = dialog(page).getByRole("combobox").first().locator("option:checked");
	await until("the admin's access is named", async () => (await chosen.textContent()) === "Full, as on all machines");
	await visible(page, "cannot open printer");
	await s.show(page, "access-hosts");
	await dialog(page).getByRole("button", { name: /open this customer’s hosts$/ }).click();
	await button(page, "Sign and apply").click();
	await closed(page);
	await button(page, "Change access").click();
	await until("the grant is shown", async () => (await chosen.textContent()) === "Full");
	assert((await page.getByText("cannot open printer").count()) === 0, "the admin still may not open the printer");
	await page.keyboard.press("Escape");
}

async function move(s, page, warren) {
	warren("job", "create", "customer:north", "--name", "nightly", "--every", "@yearly", "--yes", "--", "true");
	await s.go(page, "#/devices/pc");
	await editOrRevoke(page, "Edit");
	await dialog(page).getByLabel("Customer").selectOption("south");
	await visible(page, "These jobs stop on the machines that leave their customer:");
	await dialog(page).getByText("nightly, true (pc)").waitFor();
	await s.show(page, "move-preview");
	assert((await page.getByText("would pass to another customer").count()) === 0, "a machine without a store is said to hold backups");
	await page.keyboard.press("Escape");
	await closed(page);

	// In this fake list the machine holds a store.
	const { id } = JSON.parse(warren("devices", "--json")).find(({ name }) => name === "pc");
	const rows = [{ store: "nas", storeNode: id, device: "till", customer: "north", lastBackup: 1n }];
	await fake(page, "snapshots", "SnapshotService/List", "ListResponseSchema", { rows });
	await editOrRevoke(page, "Edit");
	await dialog(page).getByLabel("Customer").selectOption("south");
	await dialog(page).getByText("nas: till (north)").waitFor();
	await s.show(page, "move-store");
	await page.keyboard.press("Escape");
	await page.unrouteAll({ behavior: "ignoreErrors" });
}

async function longWindow(s, page, warren) {
	warren("alerts", "maintenance", "customer:north", "--for", "365d");
	await s.go(page, "#/overview");
	await finding(page, /Alerts of customer:north are muted until/);
	await s.show(page, "overview-long-window");
}

const north = "Nordlicht Steuerberatung mbB";
const south = "Südstadt Zahnarztpraxis GmbH";
const card = (page, name) => page.getByRole("region", { name, exact: true });
const row = (within, text) => within.getByRole("row").filter({ hasText: text });
const showAll = (page) => page.getByRole("button", { name: "Show all customers" }).click();

async function customerPage(s, page, warren) {
	warren("customers", "set", "north", "--name", north);
	warren("customers", "set", "south", "--name", south);
	await s.go(page, "#/customers/south");
	await page.reload();
	await card(page, "Devices").getByText("No device has been added yet.").waitFor();
	await card(page, "Due soon").getByText("The register has no date in the next 90 days").waitFor();

	const till = join(s, warren, "till", "--customer", "south");
	warren("approve", "till", "--yes");
	await up(s, till);
	const nextWeek = new Date(Date.now() + 7 * 86_400_000).toISOString().slice(0, 10);
	warren("register", "set", "decisions", "name=Replace the firewall of the main office", `due=${nextWeek}`, "--customer", "north");
	warren("register", "set", "decisions", "name=Retire the fax", `due=${nextWeek}`, "--customer", "south");
	await s.go(page, "#/customers/north");
	await row(card(page, "Devices"), /^pc/).getByText("online").waitFor();
	await row(card(page, "Devices"), longName).waitFor();
	await row(card(page, "Due soon"), "Replace the firewall").waitFor();
	assert((await page.getByText(/^till$|Retire the fax/).count()) === 0, "a customer's page has what is another's");
	await s.show(page, "customer-devices-due", () => card(page, "Due soon").scrollIntoViewIfNeeded());
}

async function jobsAndPatches(s, page, warren) {
	warren("job", "create", "pc", "till", "--name", "for-both", "--every", "@yearly", "--yes", "--", "true");
	warren("job", "create", "till", "--name", "for-till", "--every", "@yearly", "--yes", "--", "true");
	await s.go(page, "#/jobs");
	await row(page, "for-both").getByText(`${north}, ${south}`).waitFor();
	await row(page, "for-till").getByText(south).waitFor();
	await s.show(page, "jobs-customers");
	await s.go(page, "#/patches");
	await row(page, /^till/).getByText(south).waitFor();
	await s.show(page, "patches-customers");

	await switchTo(page, north);
	await row(page, /^pc/).waitFor();
	assert((await row(page, /^till/).count()) === 0, "Patches has another customer's machine");
	await s.go(page, "#/jobs");
	await row(page, "for-both").getByText("also for 1 other customer").waitFor();
	assert((await page.getByText(new RegExp(`for-till|${south}`, "u")).count()) === 0, "Jobs has another customer's job or name");
	await showAll(page);
}

/** Returns the state folder of the technician that it adds. */
async function techniciansPage(s, page, warren) {
	const desk = join(s, warren, "ines-desk", "--role", "technician");
	warren("approve", "ines-desk", "--yes");
	const { name } = JSON.parse(warren("technicians", "--json")).find((x) => !x.admin);
	const grants = [
		{ src: ["role:admin"], dst: ["*"], verbs: ["*"], users: ["*", "root"] },
		{ src: [name], dst: ["customer:south"], verbs: ["shell"], users: ["*"] },
	];
	warren("policy", "apply", s.file(JSON.stringify({ customers: { north: {}, south: {} }, grants })), "--yes");
	const technicians = card(page, "Technicians");
	await s.go(page, "#/technicians");
	await row(technicians, "ines-desk").waitFor();
	await switchTo(page, north);
	await technicians.getByText("Not shown: 1 technician without access to this customer.").waitFor();
	assert((await row(technicians, "ines-desk").count()) === 0, "The page has a technician of another customer");
	await s.show(page, "technicians-customer");
	await switchTo(page, south);
	await row(technicians, "ines-desk").waitFor();
	return desk;
}

/** A technician of one customer is shown their machines, but neither the register nor whom else a job is for. */
async function confined(s, desk) {
	const hers = await s.enter({}, await up(s, desk));
	await s.go(hers, "#/customers/south");
	await row(card(hers, "Devices"), /^till/).waitFor();
	await card(hers, "Due soon").getByText("register is not open to you").waitFor();
	await s.go(hers, "#/jobs");
	await until("she has both jobs", async () => (await row(hers, south).count()) === 2);
	assert((await hers.getByText(/Nordlicht|north/).count()) === 0, "a job names a customer that she may not see");

	// The story's first node is the only controller.
	s.children[0].kill("SIGTERM");
	await s.go(hers, "#/customers/south");
	await card(hers, "Devices").getByText("No controller answers").waitFor();
	await row(card(hers, "Devices"), /^till/).waitFor();
	await s.show(hers, "customer-outage", () => card(hers, "Devices").scrollIntoViewIfNeeded());
}

export const provider = {
	async provider(s) {
		const state = s.folder();
		const warren = (...args) => s.warrenIn(state, ...args);
		warren("init", "--name", "provider", "--node", "office");
		const page = await s.enter({}, await up(s, state));
		for (const code of ["north", "south"]) {
			warren("customers", "add", code, "--yes");
		}
		await page.reload();
		for (const part of [approveAll, ownAccess, move, longWindow, customerPage, jobsAndPatches]) {
			await part(s, page, warren);
		}
		const desk = await techniciansPage(s, page, warren);
		await confined(s, desk);
	},
};
