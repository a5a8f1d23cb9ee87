// What a provider's admin is shown before signing: many waiting machines, their own access at a
// customer, a machine that changes its customer, and a window that lasts. It has a mesh of its own.
import { assert, editOrRevoke, finding, until, visible } from "../story.mjs";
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
	await button(page, "Approve 2 devices").click();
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
	await button(page, "Apply").click();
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
	await page.keyboard.press("Escape");
}

async function longWindow(s, page, warren) {
	warren("alerts", "maintenance", "customer:north", "--for", "365d");
	await s.go(page, "#/overview");
	await finding(page, /Alerts of customer:north are muted until/);
	await s.show(page, "overview-long-window");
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
		for (const part of [approveAll, ownAccess, move, longWindow]) {
			await part(s, page, warren);
		}
	},
};
