// An admin removes a technician and a manager whose consoles are open, and approves their namesakes.
import { button, json } from "../outside.mjs";
import { assert, until, visible } from "../story.mjs";
import { enrol, up } from "./forms.mjs";

const dialog = (page) => page.getByRole("dialog");

/** Visits the pages whose answers the tab then keeps. */
async function browse(s, page) {
	for (const [hash, text] of [["#/customers", "Acme"], ["#/technicians", "owner"], ["#/devices", "till"]]) {
		await s.go(page, hash);
		await page.locator("main").getByText(text).first().waitFor();
	}
}

async function showsOnlyTheRemoval(s, page, name) {
	const want = `You were removed from this mesh The technician ${name} was revoked. An admin can invite you again.`;
	const check = async (where) => {
		await visible(page, "You were removed from this mesh");
		const text = (await page.locator("body").innerText()).replace(/\s+/g, " ").trim();
		assert(text === want && (await page.title()) === "warren", `${where}, the console of ${name} shows: ${text}`);
	};
	for (const hash of ["#/devices", "#/customers", "#/technicians", "#/secrets"]) {
		await s.go(page, hash);
		await check(`at ${hash}`);
	}
	await page.reload();
	await check("after a reload");
}

async function openRemoval(s, admin, name) {
	await s.go(admin, "#/technicians");
	await button(admin.getByRole("row").filter({ hasText: `${name}-pc` }), "Revoke").click();
	await dialog(admin).getByLabel("Reason").fill("left the firm");
}

async function confirmRemoval(admin) {
	await button(dialog(admin), "Revoke").click();
	await dialog(admin).waitFor({ state: "detached" });
}

async function approveNamesake(s, admin, hq, machine, handOver) {
	s.warrenIn(s.folder(), "join", json(s, hq, "invite", "--role", "technician").link, "--yes", "--no-wait", "--name", machine, "--person", "ida");
	await s.go(admin, "#/invites");
	await visible(admin, /A technician named ida was revoked\. This one joins as ida-\d and gets none of that access/);
	await button(admin, "Approve").click();
	const box = dialog(admin).getByRole("checkbox", { name: /hand over the name ida/ });
	assert(!(await box.isChecked()), "the hand-over is preselected");
	await box.setChecked(handOver);
	await s.show(admin, "approve-namesake");
	await button(dialog(admin), "The words match, approve").click();
	await visible(admin, `${machine} has joined`);
	await admin.keyboard.press("Escape");
	return json(s, hq, "technicians").find((t) => t.node === machine).name;
}

export const removal = {
	async removal(s) {
		const hq = s.folder();
		s.warrenIn(hq, "init", "--name", "northwind-it", "--node", "hq", "--yes");
		await up(s, hq);
		await until("hq leads", () => json(s, hq, "status").leader === "hq");
		s.warrenIn(hq, "customers", "add", "Acme", "--yes");
		await enrol(s, hq, "till", "--customer", "acme");
		const pages = {};
		for (const name of ["anna", "jo", "gus", "ida"]) {
			const state = await enrol(s, hq, name, "--role", "technician");
			s.warrenIn(hq, "device", "set", name, "--name", `${name}-pc`, "--yes");
			s.warrenIn(hq, "technicians", "grant", name, "--on", "customer:acme", "--yes");
			if (name === "anna" || name === "jo") {
				pages[name] = await s.enter({}, state);
			}
		}
		s.warrenIn(hq, "technicians", "grant", "jo", "--on", "customer:acme", "--manage", "--yes");
		s.warrenIn(hq, "device", "set", "gus-pc", "--site", "paris", "--gateway", "--yes");
		const admin = await s.enter({}, hq);
		await browse(s, pages.anna);
		await browse(s, pages.jo);
		const isRevoked = (machine) => json(s, hq, "device", machine).revoked;

		// By default the machine goes with the person. The manager works on.
		await openRemoval(s, admin, "anna");
		assert(await dialog(admin).getByRole("checkbox", { name: "Also revoke anna-pc" }).isChecked(), "her machine stays by default");
		await s.show(admin, "technician-remove-machine");
		await confirmRemoval(admin);
		assert(isRevoked("anna-pc"), "her machine is still a member");
		await showsOnlyTheRemoval(s, pages.anna, "anna");
		await s.show(pages.anna, "removed");
		await browse(s, pages.jo);

		// The console of somebody whose machine stays shows no more than that.
		await openRemoval(s, admin, "jo");
		await dialog(admin).getByRole("checkbox", { name: "Also revoke jo-pc" }).uncheck();
		await confirmRemoval(admin);
		await showsOnlyTheRemoval(s, pages.jo, "jo");
		assert(!isRevoked("jo-pc"), "the machine that was to stay is revoked");

		await openRemoval(s, admin, "gus");
		await visible(admin, "gus-pc, the machine that they work from, stays in the mesh, because it is a gateway");
		await confirmRemoval(admin);
		assert(!isRevoked("gus-pc"), "the gateway is revoked");

		s.warrenIn(hq, "revoke", "ida-pc", "--reason", "stolen", "--yes");
		assert((await approveNamesake(s, admin, hq, "stranger", false)) === "ida-2", "a namesake has got the name");
		assert((await approveNamesake(s, admin, hq, "new-laptop", true)) === "ida", "the name was not handed over");
	},
};
