// An outside provider, who is on which machine, and a key with a passphrase.
import { spawn } from "node:child_process";
import { assert, visible } from "../story.mjs";

export const people = {
	async outsider(s) {
		const page = await s.enter();
		const dialog = (name) => page.getByRole("dialog", { name });
		await s.go(page, "#/technicians");
		await page.getByRole("button", { name: "Set a passphrase" }).click();
		await page.getByLabel("New passphrase", { exact: true }).fill("correct horse");
		await page.getByLabel("Repeat the new passphrase").fill("correct horse");
		await page.getByRole("button", { name: "Save" }).click();
		const { link } = JSON.parse(s.warren("invite", "--role", "technician", "--json"));
		await page.getByRole("button", { name: "Lock", exact: true }).click();
		await visible(page, "Your key is locked");

		// The approval meets the locked key, and goes on once it is unlocked.
		s.warrenIn(s.folder(), "join", link, "--yes", "--no-wait", "--name", "printer-firm", "--person", "printer-firm");
		await s.go(page, "#/invites");
		await page.getByRole("button", { name: "Approve" }).click();
		await page.getByLabel("For how long").selectOption({ label: "4 hours" });
		await page.getByRole("button", { name: "The words match, approve" }).click();
		await page.getByLabel("Passphrase").fill("wrong horse");
		await page.keyboard.press("Enter");
		await visible(page, "That is not the passphrase");
		await s.show(page, "unlock");
		await page.getByLabel("Passphrase").fill("correct horse");
		await page.keyboard.press("Enter");
		await visible(page, "printer-firm has joined");
		await page.keyboard.press("Escape");
		const { until } = JSON.parse(s.warren("technicians", "--json")).find((x) => x.name === "printer-firm");
		assert(Math.round((Date.parse(until) - Date.now()) / 3_600_000) === 4, `the access ends at ${until}`);
		await s.go(page, "#/technicians");
		await page.getByRole("row", { name: /printer-firm.*until.*none/ }).waitFor();
		await s.show(page, "technicians-keys");

		const device = JSON.parse(s.warren("devices", "--json")).find((d) => d.role === "device" && d.online && d.ownership === "managed").name;
		const shell = spawn(s.bin, ["--state", s.mesh.state, "shell", device, "--", "sleep", "120"], { stdio: ["ignore", "ignore", "pipe"] });
		let told = "";
		shell.stderr.on("data", (text) => (told += text));
		const closed = new Promise((done) => shell.on("close", done));
		try {
			await s.go(page, "#/sessions/all");
			// Earlier tests may have left detached terminals there.
			const end = page.getByRole("row").filter({ hasText: device, hasNotText: "detached" }).getByRole("button", { name: "End" });
			await end.waitFor();
			await visible(page, "Unknown on");
			await s.show(page, "sessions-all");
			await end.click();
			await page.getByLabel("Reason").fill("wrong machine");
			await page.getByRole("dialog").getByRole("button", { name: "End" }).click();
			await closed;
			assert(/ended by admin .*: wrong machine/.test(told), `the technician was told: ${told}`);
		} finally {
			shell.kill();
		}

		await s.go(page, "#/audit");
		await page.getByLabel("Person", { exact: true }).selectOption("printer-firm");
		await page.getByRole("row").nth(2).waitFor({ state: "detached" });
		await page.getByRole("row").filter({ hasText: "printer-firm" }).waitFor();
		await s.show(page, "audit-person");

		s.warren("revoke", "printer-firm", "--reason", "the story ends", "--yes");
		await s.go(page, "#/technicians");
		await page.getByRole("button", { name: "Remove the passphrase" }).click();
		await page.getByLabel("Present passphrase").fill("correct horse");
		await dialog("Remove the passphrase").getByRole("button", { name: "Save" }).click();
		await page.getByRole("button", { name: "Set a passphrase" }).waitFor();
	},
};
