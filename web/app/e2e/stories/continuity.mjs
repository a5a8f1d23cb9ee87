// Bad days: a password, a break-glass secret, and the plan that names it and its own gaps.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { assert, desktop, phone, until, visible } from "../story.mjs";
import { button, card, inGerman, row } from "./sensors.mjs";

/** Lets a second technician join, and gives their state folder. */
async function colleague(s, name) {
	const state = s.folder();
	const { link } = JSON.parse(s.warren("invite", "--role", "technician", "--json"));
	s.warrenIn(state, "join", link, "--yes", "--no-wait", "--name", name, "--person", name);
	s.warren("approve", name, "--yes");
	s.endings.push(() => s.warren("revoke", name, "--reason", "the story ends", "--yes"));
	s.start(state, "up", "--loopback", "--listen", `:${await s.freePort()}`, "--console", `127.0.0.1:${await s.freePort()}`);
	return state;
}

/** A critical machine's backup fails, and the plan is read on a phone. */
async function badBackup(s, page) {
	s.warren("register", "set", "components", "name=Checkout", "kind=operation", "critical=yes", "needs=kiosk-2");
	s.endings.unshift(() => s.warren("register", "remove", "components", "Checkout", "--yes"));
	s.warren("snapshots", "stores", "add", "vault", "--on", "hq-2", "--dir", s.folder());
	s.endings.unshift(() => s.warren("snapshots", "stores", "remove", "vault", "--yes"));
	s.warren("snapshots", "plans", "add", "till", "kiosk-2", "--store", "vault", "--every", "0 2 29 2 *", "--dump", "till.sql=exit 7");
	s.endings.unshift(() => s.warren("snapshots", "plans", "remove", "till", "--yes"));
	let failed;
	await until("the backup has failed", () => {
		spawnSync(s.bin, ["--state", s.mesh.state, "snapshots", "take", "kiosk-2"]);
		failed = JSON.parse(s.warren("snapshots", "--json")).find((r) => r.state === "failed");
		return failed !== undefined;
	});
	await until("the plan gives the reason", () => s.warren("continuity", "--json").includes("restore: failed ("));

	await page.setViewportSize(phone);
	await page.reload();
	const gap = row(card(page, "Gaps"), "The backup till of the critical server kiosk-2");
	await visible(gap, failed.reason);
	const link = await gap.getByRole("link").getAttribute("href");
	assert(link === "#/backups", `the gap links to ${link}`);

	const table = card(page, "Backups");
	for (const word of ["kiosk-2", "failed"]) {
		const box = await table.locator("td").getByText(word, { exact: true }).boundingBox();
		assert(box.height < 30, `"${word}" is broken across lines`);
	}
	await page.setViewportSize(desktop);
	await s.show(page, "continuity-backups", () => table.scrollIntoViewIfNeeded());
}

export const continuity = {
	async continuity(s) {
		const ben = await colleague(s, "ben");
		const me = JSON.parse(s.warren("technicians", "--json")).find((t) => t.admin).name;
		for (const [table, name, ...fields] of [
			["people", "Kim <b>Keys</b>", "phone=+41 44 555 01 01", "emergency=yes"],
			["vendors", "Fibre Ltd", "phone=0800 555 222", "engage=Quote line 4711."],
			["components", "Uplink", "kind=service", "vendor=Fibre Ltd"],
			["components", "Ledger", "kind=server", "critical=yes", "needs=Uplink", "update_within=2 days"],
			["runbooks", "Cellar", "site=Basel", "key_holders=Kim <b>Keys</b>", "access=Back door, then rack 2.", "about=Ledger", "text=Check the power.\nStart the server."],
		]) {
			s.warren("register", "set", table, `name=${name}`, ...fields);
			s.endings.push(() => s.warren("register", "remove", table, name, "--yes"));
		}

		const page = await s.enter();
		const dialog = page.getByRole("dialog");
		await s.go(page, "#/secrets");
		await visible(page, "No secrets yet");
		for (const [name, needs] of [
			["wifi", "1"],
			["ledger-root", "2"],
		]) {
			await button(page, "Add secret").click();
			await dialog.getByLabel("Name", { exact: true }).fill(name);
			await dialog.getByLabel("Password", { exact: true }).fill(`<i>${name}</i> horse`);
			await dialog.getByRole("checkbox", { name: "ben" }).check();
			await dialog.getByLabel("People needed").fill(needs);
			if (needs === "2") {
				await s.show(page, "secret-form");
			}
			await button(dialog, "Save").click();
			await dialog.waitFor({ state: "detached" });
		}
		s.endings.push(() => s.warren("secrets", "remove", "ledger-root", "--yes"));
		await button(page, "Open: wifi").click();
		await button(dialog, "Open").click();
		await visible(dialog, "<i>wifi</i> horse");
		await page.keyboard.press("Escape");

		let share = "";
		await until("ben's machine has the secret", () => (share = s.warrenIn(ben, "secrets", "share", "ledger-root", "--to", me)));
		await button(page, "Open: ledger-root").click();
		await dialog.getByLabel("Shares of the other holders").fill(`${share}\n${share}`);
		await button(dialog, "Open").click();
		await visible(dialog, "share of ben is given twice");
		await dialog.getByLabel("Shares of the other holders").fill(share);
		await button(dialog, "Open").click();
		await visible(dialog, "<i>ledger-root</i> horse");
		await page.keyboard.press("Escape");

		await button(page, "Pass share: ledger-root").click();
		await button(dialog, "Pass share").click();
		const mine = await dialog.locator("code").innerText();
		assert(s.warrenIn(ben, "secrets", "open", "ledger-root", "--share", mine) === "<i>ledger-root</i> horse", "the page's share does not open the secret");
		await page.keyboard.press("Escape");
		await s.show(page, "secrets");

		await button(page, "Change: wifi").click();
		await dialog.getByLabel("Password", { exact: true }).fill("another\n  horse\n");
		await button(dialog, "Save").click();
		await dialog.waitFor({ state: "detached" });
		assert(JSON.parse(s.warren("secrets", "open", "wifi", "--json")).password === "another\n  horse\n", "the new password has not kept its lines");
		await button(page, "Remove: wifi").click();
		await button(dialog, "Remove").click();
		await button(page, "Open: wifi").waitFor({ state: "detached" });

		await s.go(page, "#/continuity");
		for (const text of ["Kim <b>Keys</b> (+41 44 555 01 01)", "Back door, then rack 2.", "Quote line 4711.", "ledger-root", "Start the server.", "2 days after"]) {
			await visible(page, text);
		}
		await visible(page.getByRole("region", { name: "Gaps" }), "Paris has no key holder");
		await page.getByRole("row", { name: /^1 Uplink/ }).waitFor();
		await page.getByRole("row", { name: /^2 Ledger/ }).waitFor();
		await s.show(page, "continuity");
		await badBackup(s, page);

		const [file] = await Promise.all([page.waitForEvent("download"), button(page, "Save as file").click()]);
		const html = readFileSync(await file.path(), "utf8");
		assert(html.includes("Kim &lt;b&gt;Keys") && html.includes("ledger-root") && !html.includes("horse"), `the file is wrong: ${html}`);

		// On paper there is no navigation, and the page is as long as the plan.
		await page.evaluate(() => (window.print = () => (document.title = "printed")));
		await button(page, "Print").click();
		assert((await page.title()) === "printed", "the button does not print");
		await page.emulateMedia({ media: "print" });
		assert(!(await page.locator(".side").isVisible()), "the navigation is printed");
		assert(await page.evaluate(() => document.body.offsetHeight >= document.querySelector(".continuity").offsetHeight), "the print is cut off");
		await inGerman(s, { continuity: ".chapter", secrets: ".secret-actions" });
	},
};
