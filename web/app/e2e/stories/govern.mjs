// What is signed: who gets in, and who may do what.
import { writeFileSync } from "node:fs";
import { assert, editOrRevoke, until, visible } from "../story.mjs";

export const govern = {
	async installer(s) {
		const page = await s.enter();
		const dialog = page.getByRole("dialog");
		await s.go(page, "#/invites?make");
		await page.getByLabel("Installer link that lasts").check();
		await dialog.getByRole("button", { name: "Create invite" }).click();
		const link = await page.locator("[data-link]").innerText();
		await visible(page, "sudo warren install --now --invite");
		await s.show(page, "installer-made");
		await page.getByRole("button", { name: "Done" }).click();
		const row = page.getByRole("row").filter({ hasText: "Installer link" });
		await row.getByRole("button", { name: "Show link" }).click();
		assert((await page.locator("[data-link]").innerText()) === link, "the link that is shown again is another");
		await page.keyboard.press("Escape");
		await s.show(page, "installer-listed");
		await row.getByRole("button", { name: "Revoke" }).click();
		await visible(page, "No further machine can join with it");
		await dialog.getByRole("button", { name: "Revoke" }).click();
		await visible(page, "Invite revoked");

		// A service's grant is shown before it is signed.
		await s.go(page, "#/invites?make");
		await page.getByLabel("Private machine").check();
		assert((await page.getByLabel("Level of support").inputValue()) === "screen", "a private machine is offered more than the screen");
		await page.getByLabel("Level of support").selectOption("services");
		await page.getByLabel("Services", { exact: true }).fill("printer:80");
		await visible(page, "printer:80 matches printer.paris");
		await page.getByLabel("Services", { exact: true }).fill("kiosk-1:8080");
		await dialog.getByRole("button", { name: "Create invite" }).click();
		await visible(page, "tag:to-kiosk-1-8080");
		assert(!s.warren("policy", "show").includes("to-kiosk-1-8080"), "the grant was signed before it was shown");
		await s.show(page, "invite-services");
		await dialog.getByRole("button", { name: "Sign grants and create invite" }).click();
		await page.locator("[data-link]").waitFor();
		assert(s.warren("policy", "show").includes("to-kiosk-1-8080"), "the grant was not signed");
		s.warren("invites", "revoke", JSON.parse(s.warren("invites", "--json")).find((i) => i.support === "services").id);
	},

	async invites(s) {
		const page = await s.enter();
		await s.go(page, "#/invites?make");
		await page.getByLabel("Tags").fill("till front");
		await page.getByRole("radio", { name: "Device" }).check();
		await s.show(page, "invite-make");
		await page.getByRole("dialog").getByRole("button", { name: "Create invite" }).click();
		const link = await page.locator("[data-link]").innerText();
		assert(/#w1\./.test(link), `no link: ${link}`);
		assert((await page.getByRole("img", { name: "QR code" }).count()) === 0, "a QR code that no phone opens");
		await s.show(page, "invite-made");
		await page.getByRole("button", { name: "Done" }).click();
		await page.getByRole("cell", { name: "0 / 1" }).first().waitFor();
		await s.show(page, "invites");

		// A machine asks to join; its words come without a reload.
		const folder = s.folder();
		s.warrenIn(folder, "join", link, "--yes", "--no-wait", "--name", "till-7");
		await visible(page, "till-7");
		const words = await page.locator(".claim .phrase li").allInnerTexts();
		assert(words.length === 6, `${words.length} words`);
		await s.show(page, "pending");
		await page.getByRole("button", { name: "Approve" }).click();
		await page.getByRole("button", { name: "The words match, approve" }).click();
		await visible(page, "till-7 has joined");
		await visible(page, "No pending requests");

		await s.go(page, "#/invites?make");
		await page.getByRole("dialog").getByRole("button", { name: "Create invite" }).click();
		await page.getByRole("button", { name: "Done" }).click();
		await page.getByRole("row").filter({ hasText: "active" }).getByRole("button", { name: "Revoke" }).first().click();
		await visible(page, "It could be used 1 more time");
		await page.getByRole("dialog").getByRole("button", { name: "Revoke" }).click();
		await visible(page, "Invite revoked");

		// Turned down, and shut out: each says how many it concerns.
		const second = JSON.parse(s.warren("invite", "--json")).link;
		s.warrenIn(s.folder(), "join", second, "--yes", "--no-wait", "--name", "stranger");
		await page.getByRole("button", { name: "Reject" }).click();
		await page.getByRole("dialog").getByRole("button", { name: "Reject" }).click();
		await visible(page, "stranger was rejected");
		await s.go(page, "#/devices/till-7");
		await editOrRevoke(page, "Revoke");
		await page.getByLabel("Reason").fill("the story ends");
		await page.getByRole("dialog").getByRole("button", { name: "Revoke" }).click();
		await visible(page, "till-7 is revoked");
	},

	async access(s) {
		const page = await s.enter();
		await s.go(page, "#/access/text");
		const editor = page.getByRole("textbox", { name: "Policy text" });
		await editor.waitFor();
		await s.show(page, "access");
		const before = s.warren("policy", "show");
		const type = async (text) => {
			await editor.click();
			await page.keyboard.press("Control+a");
			// As people bring in a file; the browser's own insertion is not what anybody does.
			await page.evaluate((v) => navigator.clipboard.writeText(v), text);
			await page.keyboard.press("Control+v");
		};

		// Whoever would lock themselves out hears of it before they sign.
		await type('{"grants": []}');
		await page.getByRole("button", { name: "Sign and apply" }).click();
		await page.getByRole("dialog").getByText("You lose access yourself").waitFor();
		await s.show(page, "access-own");
		await page.getByRole("dialog").getByRole("button", { name: "Cancel" }).click();

		await type('{"grants": [\n{"src": ["role:admin"], "bogus": 1}\n]}');
		await page.getByRole("button", { name: "Check" }).click();
		await page.getByRole("alert").first().waitFor();
		// Whoever is asked for help finds the same id in the node's log.
		const [, id] = /Error ([a-z2-7]{8}) \(invalid/.exec(await page.getByRole("alert").first().textContent()) ?? [];
		assert(id !== undefined && s.log().includes(`id=${id} `), `error ${id} is not in the node's log`);
		await s.axe(page, "access, a mistake");
		const grants = before.match(/^\s*\{"src".*\}/gm).map((line) => line.trim());
		await type(`{"grants": [\n${grants.join(",\n")},\n{"src": ["role:admin"], "dst": ["*"], "ip": ["tcp:443"]},\n]}`);
		await page.getByRole("button", { name: "Check" }).click();
		await visible(page, "No mistakes found");
		await visible(page, "Newly allowed");
		await s.show(page, "access-changed");
		await page.getByRole("tab", { name: "Text" }).click();
		await page.locator(".cm-changedLine").first().waitFor();
		await s.axe(page, "access, text");
		await page.getByRole("tab", { name: "Changes" }).click();

		// Somebody else is quicker: it shows, and the draft stays, through a reload too.
		const theirs = `${s.folder()}.hujson`;
		writeFileSync(theirs, `${before}\n// theirs\n`);
		s.warren("policy", "apply", theirs, "--yes");
		await visible(page, "Somebody else changed the policy");
		await page.reload();
		await visible(page, "Somebody else changed the policy");
		await s.show(page, "access-conflict");
		await page.getByRole("button", { name: "Compare with the new policy" }).click();
		await page.getByRole("button", { name: "Sign and apply" }).click();
		await page.getByRole("dialog").getByText("It adds 1 permission").waitFor();
		assert((await page.getByText("You lose access yourself").count()) === 0, "warns of a loss that is none");
		await page.getByRole("dialog").getByRole("button", { name: "Sign and apply" }).click();
		await visible(page, "is in force");
		assert(s.warren("policy", "show").includes("tcp:443"), "the policy is not in force");

		await page.getByRole("tab", { name: "Explain" }).click();
		await page.getByLabel("Where").fill("kiosk-1");
		await page.getByRole("tabpanel").getByRole("button", { name: "Explain" }).click();
		await page.getByRole("tabpanel").getByText("Allowed", { exact: true }).waitFor();
		await page.getByRole("tab", { name: "History" }).click();
		await until("three revisions", async () => (await page.getByRole("tabpanel").getByRole("row").count()) >= 4);
		writeFileSync(theirs, before);
		s.warren("policy", "apply", theirs, "--yes");
	},

	/** What a record says is changed for one machine and for several, and taken back. */
	async records(s) {
		const { link } = JSON.parse(s.warren("invite", "--role", "technician", "--json"));
		s.warrenIn(s.folder(), "join", link, "--yes", "--no-wait", "--name", "eva", "--person", "eva");
		s.warren("approve", "eva", "--yes");
		const before = s.warren("policy", "show");
		s.warren("technicians", "grant", "eva", "--on", "tag:night", "--verb", "shell", "--yes");
		const device = (name) => JSON.parse(s.warren("devices", "--json")).find((d) => d.name === name);

		const page = await s.enter();
		const { site } = device("kiosk-3");
		await s.go(page, "#/devices/kiosk-3");
		const dialog = page.getByRole("dialog");
		const sign = dialog.getByRole("button", { name: "Sign and save" });
		await editOrRevoke(page, "Edit");
		assert(await sign.isDisabled(), "signs that nothing changes");
		await dialog.getByLabel("Site").fill("Zürich");
		await visible(page, "Nobody gains or loses access");
		await dialog.getByLabel("Tags").fill("kiosk night");
		await visible(page, "eva may now open shells on 1 more machine");
		await s.show(page, "device-edit");
		await sign.click();
		await visible(page, "1 machine updated");
		await page.getByText("Zürich").first().waitFor();
		assert(device("kiosk-3").tags.includes("night"), "the tag is not in the record");

		// Several at once, and back again.
		await s.go(page, "#/devices");
		for (const name of ["kiosk-1", "kiosk-2"]) {
			await page.getByRole("checkbox", { name: `Select ${name}` }).check();
		}
		await page.getByRole("button", { name: "Edit" }).click();
		await dialog.getByLabel("Add tags").fill("night");
		await visible(page, "eva may now open shells on 2 more machines");
		await s.show(page, "devices-edit");
		await sign.click();
		await visible(page, "2 machines updated");
		assert(device("kiosk-1").tags.includes("night") && device("kiosk-2").tags.includes("night"), "the tags are not in the records");
		// The notice of the change before may still be there.
		await page.locator(".toast", { hasText: "2 machines updated" }).getByRole("button", { name: "Undo" }).click();
		await visible(page, "Change to 2 machines undone");
		assert(!device("kiosk-1").tags.includes("night") && device("kiosk-3").tags.includes("night"), "another change was undone");

		// Later too, with what it does.
		await s.go(page, "#/devices/kiosk-3");
		await editOrRevoke(page, "Edit");
		await dialog.getByRole("button", { name: "Undo last change" }).click();
		await visible(page, "eva may no longer open shells on 1 machine");
		await dialog.getByRole("button", { name: "Undo", exact: true }).click();
		await until("the record is as it was", () => device("kiosk-3").site === site && !device("kiosk-3").tags.includes("night"));

		await s.go(page, "#/audit");
		const row = page.locator(".grid-row").filter({ hasText: "machine edited" }).filter({ hasText: "kiosk-3" });
		await row.first().getByText("Tags: kiosk, night → kiosk").waitFor();
		await row.last().getByRole("link").click();
		await dialog.getByRole("heading", { name: "Before" }).waitFor();
		await dialog.getByText("Zürich").waitFor();
		await s.show(page, "audit-edited");

		const file = `${s.folder()}.hujson`;
		writeFileSync(file, before);
		s.warren("policy", "apply", file, "--yes");
		s.warren("revoke", "eva", "--reason", "the story ends", "--yes");
	},
};
