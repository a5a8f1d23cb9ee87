// The navigation, the customer switch and the list of devices, with a fleet that is made up.
import { fakeCustomers } from "../fake.mjs";
import { assert, desktop, navigate, phone, until, visible } from "../story.mjs";

const names = ["acme-accounting-server-01", "a-machine-whose-name-has-all-sixty-three-letters-it-is-allowed1", "acme-reception"];
const headers = async (page) => (await page.getByRole("columnheader").allInnerTexts()).filter(Boolean).join(", ");

export async function switchTo(page, name) {
	await page.getByRole("button", { name: /^Choose a customer/ }).click();
	await page.getByRole("dialog").getByRole("combobox").fill(name);
	await page.keyboard.press("Enter");
	await page.getByRole("button", { name: `Choose a customer: ${name}` }).waitFor();
}

/** The milliseconds from a click until an element with this text has been painted. */
function painted(locator, where, text) {
	return locator.evaluate(
		async (element, [where, text]) => {
			const began = performance.now();
			element.click();
			const frame = () => new Promise((done) => requestAnimationFrame(done));
			while (![...document.querySelectorAll(where)].some((e) => e.textContent.includes(text))) {
				await frame();
			}
			await frame();
			return performance.now() - began;
		},
		[where, text],
	);
}

const median = (times) => `${times.sort((a, b) => a - b)[Math.floor(times.length / 2)].toFixed(0)} ms`;

async function speed(s, page) {
	const [opening, turning] = [[], []];
	for (let i = 10; i < 17; i++) {
		opening.push(await painted(page.locator(".nav").getByRole("link", { name: "Customers" }), ".grid-row", "Firm 0 Ltd"));
		await navigate(page, "Devices");
		await page.getByText("5000 devices", { exact: true }).waitFor();
		await page.getByRole("button", { name: /^Choose a customer/ }).click();
		turning.push(await painted(page.getByRole("option", { name: `Firm ${i} Ltd` }), ".page-head p", "25 devices"));
		turning.push(await painted(page.getByRole("button", { name: "Show all customers" }), ".page-head p", "5000 devices"));
	}
	s.measure("list of 200 customers p50", median(opening));
	s.measure("switch to one of them p50", median(turning.filter((_, i) => i % 2 === 0)));
	s.measure("and back to 5,000 machines p50", median(turning.filter((_, i) => i % 2 === 1)));
}

async function list(s, page) {
	await navigate(page, "Devices");
	await page.locator(".grid-row").filter({ hasText: /acme-accounting.*Firm 0 Ltd.*user-0.*Debian 12.5/ }).getByRole("img", { name: "Alerts: 1" }).waitFor();
	const usual = "Name, Customer, User, System, Health, Disk, Updates, Last seen, Actions";
	assert((await headers(page)) === usual, `the columns are ${await headers(page)}`);
	for (const size of [phone, desktop]) {
		await page.setViewportSize(size);
		await until(`no name is cut at ${size.width} pixels`, () =>
			page.locator(".grid-row a.name").evaluateAll((links) => links.length > 3 && links.every((a) => a.scrollWidth <= a.clientWidth && a.scrollHeight <= a.clientHeight)),
			10_000,
		);
	}
	await page.getByRole("button", { name: "Columns" }).click();
	for (const name of ["User", "Tags"]) {
		await page.getByRole("menuitemcheckbox", { name }).click();
	}
	await s.axe(page, "columns");
	await page.reload();
	await until("the columns are kept", async () => (await headers(page)) === usual.replace("User, ", "").replace("Actions", "Tags, Actions"));
	await page.getByRole("button", { name: "Columns" }).click();
	await page.getByRole("menuitem", { name: "Default columns" }).click();
	await until("the usual columns are back", async () => (await headers(page)) === usual);
}

/** The three alerts have one rule, and each has another customer. */
async function findings(s, page) {
	await navigate(page, "Overview");
	await page.locator(".health, .findings li").filter({ hasText: `${names[0]} has a fault` }).getByText("Firm 0 Ltd").waitFor();
	await page.locator(".health, .findings li").filter({ hasText: `${names[2]} has a fault` }).waitFor();
	assert((await page.getByText("more like it").count()) === 0, "the overview folds the alerts of several customers");
	await s.show(page, "overview-customers");
	await navigate(page, "Devices");
}

async function following(s, page) {
	await switchTo(page, "Firm 0 Ltd");
	await page.reload();
	await page.getByText("25 devices", { exact: true }).waitFor();
	await page.locator(".grid-row").filter({ hasText: "host-00200" }).waitFor();
	await s.show(page, "devices-customer");
	await page.locator(".nav").getByRole("link", { name: "Monitoring 1" }).waitFor();
	await navigate(page, "Overview");
	await page.getByRole("link", { name: "16 of 25 machines" }).waitFor();
	await visible(page, "acme-accounting-server-01 has a fault");
	assert((await page.getByText(/acme-reception|and 2 more/).count()) === 0, "the overview has another customer's alert");

	// Another tab has a switch of its own.
	const other = await page.context().newPage();
	await other.goto(s.warren("console", "--no-open"));
	await other.locator(".health h1").waitFor();
	assert((await other.locator(".customer-switch.on").count()) === 0, "the switch is on in a new tab");
	await other.close();

	await page.getByRole("button", { name: "Show all customers" }).click();
	await navigate(page, "Customers");
	await page.getByRole("searchbox").fill("alert(1)");
	await page.getByRole("link", { name: "<img src=x onerror=alert(1)>" }).waitFor();
	await page.getByRole("searchbox").fill("");
	await s.show(page, "customers-200");
	await page.keyboard.press("Control+k");
	await page.getByRole("dialog").getByRole("combobox").fill("firm 199");
	await page.keyboard.press("Enter");
	await page.getByRole("heading", { name: "Firm 199 Ltd" }).waitFor();
}

export const customers = {
	async customers(s) {
		const page = await s.enter();
		await page.locator(".health h1").waitFor();
		assert((await page.locator(".nav a").count()) <= 11, "the navigation has more than eleven entries");
		await fakeCustomers(page, 200, 5000, names);
		for (const part of [list, speed, findings, following]) {
			await part(s, page);
		}
	},
};
