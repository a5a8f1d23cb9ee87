// Where there is no mesh yet, or the machine is its owner's.
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ask, display, joined } from "../screen.mjs";
import { assert, rows, until, visible } from "../story.mjs";

/** A machine of somebody's own, in the demo's mesh: its state folder. */
export async function ownMachine(s, name, displayName = "") {
	const { state } = await joined(s, name, displayName, ["--owner-device"], ["--console", `127.0.0.1:${await s.freePort()}`]);
	await until("the node is ready", () => JSON.parse(s.warrenIn(state, "status", "--json")).ready, 60_000);
	return state;
}

export const begin = {
	async first(s) {
		const state = s.folder();
		const port = await s.freePort();
		const up = s.start(state, "up", "--loopback", "--listen", `:${await s.freePort()}`, "--console", `127.0.0.1:${port}`);
		await until("the node's socket", () => s.warrenIn(state, "console", "--no-open") !== "");
		let page = await s.enter({}, state);
		await page.getByRole("heading", { name: "Create a mesh" }).waitFor();
		await s.show(page, "first-found");
		await page.getByLabel("Name of the mesh").fill("Not A Name!");
		await page.getByRole("button", { name: "Create mesh" }).click();
		await page.getByRole("alert").getByText("“Not A Name!” is not valid").waitFor();
		assert(!/--/.test(await page.getByRole("alert").innerText()), "a flag of the command line under a form");
		await page.getByLabel("Name of the mesh").fill("acme");
		await page.getByLabel("Your name").fill("Anna");
		await page.getByLabel("Passphrase (optional)").fill("correct horse");
		await page.getByLabel("Repeat the passphrase").fill("correct house");
		await visible(page, "The two passphrases differ");
		assert(await page.getByRole("button", { name: "Create mesh" }).isDisabled(), "a mistyped passphrase would lock the key");
		await page.getByLabel("Repeat the passphrase").fill("correct horse");
		await s.show(page, "first-passphrase");
		await page.getByRole("button", { name: "Create mesh" }).click();
		await page.getByRole("heading", { name: "Save your recovery key" }).waitFor();
		await s.show(page, "first-key");

		// Neither a reload nor a closed tab loses the key, and a download alone deletes nothing.
		const file = join(state, "recovery.txt");
		const key = readFileSync(file, "utf8");
		await page.reload();
		await page.getByRole("button", { name: "Download" }).waitFor();
		await page.close();
		page = await s.enter({}, state);
		const [saved] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: "Download" }).click()]);
		assert(saved.suggestedFilename() === "recovery-acme.txt" && readFileSync(await saved.path(), "utf8") === key, "the download is not the key");
		await page.getByLabel("I have stored the key").check();
		assert(existsSync(file), "the copy was deleted before the confirmation");
		await page.getByRole("button", { name: "Continue" }).click();
		await page.getByRole("heading", { name: "Add your first machine" }).waitFor();
		assert(!existsSync(file), "the node has kept its copy of the recovery key");
		const [admin] = JSON.parse(s.warrenIn(state, "technicians", "--json"));
		assert(admin.name === "anna" && admin.passphrase === "set", `the first admin: ${JSON.stringify(admin)}`);
		await s.show(page, "first-invite");
		// A rejection uses the link up, so the page makes another.
		const offered = () => page.locator(".command code").first().innerText();
		const rejected = await offered();
		s.warrenIn(s.folder(), "join", /'(.*)'/.exec(rejected)[1], "--yes", "--no-wait", "--name", "stranger");
		await page.getByRole("button", { name: "Reject" }).click();
		const command = await offered();
		assert(command !== rejected, "the page offers a link that is used");
		// A machine whose page offers to create a mesh joins this one instead, as that page says.
		const device = s.folder();
		s.start(device, "up", "--loopback", "--listen", `:${await s.freePort()}`, "--console", `127.0.0.1:${await s.freePort()}`);
		await until("the other node's socket", () => s.warrenIn(device, "console", "--no-open") !== "");
		const other = await s.enter({}, device);
		await other.getByText("warren down && warren join LINK").waitFor();
		s.warrenIn(device, "down");
		await other.close();
		s.warrenIn(device, "join", /'(.*)'/.exec(command)[1], "--yes", "--no-wait", "--name", "till-1");
		await page.getByRole("heading", { name: "till-1 wants to join" }).waitFor();
		await s.show(page, "first-approve");
		await page.getByRole("button", { name: "The words match" }).click();
		await page.getByRole("heading", { name: "till-1 has joined" }).waitFor();
		s.start(device, "up", "--loopback", "--listen", `:${await s.freePort()}`);
		await page.getByRole("button", { name: "Open a terminal" }).click({ timeout: 60_000 });
		await page.getByRole("tab", { name: /open ?till-1/ }).waitFor();
		await page.locator(".xterm-helper-textarea").focus();
		await page.keyboard.type("echo first-mi''nute\n");
		await until("the first terminal answers", async () => /first-minute/.test(await rows(page).innerText()));
		await page.goBack();
		assert((await offered()) !== command, "Back leads to the link that is used");

		// The machine that plays this may have a full disk or a failed service of its own.
		const rules = "groups:\n  - name: presence\n    rules:\n      - alert: Down\n        expr: warren_up == 0\n        for: 5m\n";
		s.warrenIn(state, "alerts", "rules", "apply", s.file(rules));

		// The overview is not content while the key is on this machine, as after init in a script.
		writeFileSync(file, key, { mode: 0o600 });
		await s.go(page, "#/");
		const headline = page.locator(".health h1");
		await headline.getByText("The recovery key is still on this machine").waitFor({ timeout: 90_000 });
		await visible(page, /^The other \d checks passed$/);
		await s.show(page, "overview-key");
		rmSync(file);
		await page.reload();

		// Nor while alerts go to nobody.
		await headline.getByText("Nobody is notified of alerts yet").waitFor({ timeout: 90_000 });
		s.warrenIn(state, "alerts", "notify", "add", "desk", "help");
		await headline.getByText("Everything is working").waitFor({ timeout: 90_000 });
		await visible(page, /^All \d checks passed$/);

		// Nor while it cannot ask for alerts.
		await page.route("**/warren.fleet.v1.AlertService/List", (r) => r.abort());
		await headline.getByText("Alerts cannot be checked").waitFor({ timeout: 60_000 });
		await page.unrouteAll();

		// A tab that is opened from here is signed in; one that is not has to sign in.
		await s.go(page, "#/devices");
		const link = page.getByRole("link", { name: "till-1" }).first();
		for (const click of [{ modifiers: ["Control"] }, { button: "middle" }]) {
			const [tab] = await Promise.all([page.context().waitForEvent("page"), link.click(click)]);
			await tab.getByRole("heading", { name: "till-1" }).waitFor();
			await tab.close();
		}
		const stranger = await page.context().newPage();
		await stranger.goto(page.url());
		await stranger.getByRole("heading", { name: "Sign in to the console" }).waitFor();
		assert(up.exitCode === null, "the node has ended");
	},

	async owner(s) {
		const x = await display(s);
		const state = await ownMachine(s, "annas-laptop", x.name);
		const page = await s.enter({}, state);
		await page.getByRole("heading", { name: "This machine is yours" }).waitFor();
		await visible(page, "Nobody is connected");
		await page.getByRole("cell", { name: /desk/ }).first().waitFor();
		await s.show(page, "owner");
		await s.go(page, "#/devices");
		await page.locator(".grid-row").filter({ hasText: "annas-laptop" }).waitFor();
		assert((await page.getByRole("button", { name: /Create invite|Add device/ }).count()) === 0, "an owner is offered an invite that is refused");
		await s.go(page, "#/owner");

		// Somebody wants to look; whoever sits there agrees, sees who it is, and ends it.
		const desk = await s.enter();
		await s.go(desk, "#/devices/annas-laptop");
		await visible(desk, "This is a private machine. You can ask its owner to share the screen");
		for (const blame of ["You have no access to this machine", "No grant in the policy"]) {
			assert((await desk.getByText(blame).count()) === 0, `a private machine is blamed on the policy: ${blame}`);
		}
		const details = page.getByRole("region", { name: /system details/i });
		await details.getByRole("button", { name: "Stop sharing" }).click();
		await desk.getByText("The owner does not share system details").waitFor({ timeout: 60_000 });
		// Whoever joined before there was anything to share has given no answer, and is asked.
		rmSync(join(state, "sharing"));
		await page.reload();
		await details.getByRole("button", { name: "Do not share" }).waitFor();
		await s.show(page, "owner-asked");
		await details.getByRole("button", { name: "Share", exact: true }).click();
		const shared = desk.getByRole("region", { name: "Shared by the owner" }).locator("dl");
		await until("both see the same list", async () => (await shared.innerText()) === (await details.locator("dl").innerText()), 60_000);
		assert((await desk.getByRole("tab", { name: /Charts|Live|Changes/ }).count()) === 0, "a private machine offers readings");
		await s.show(desk, "device-private");
		await desk.keyboard.press("Control+k");
		await desk.getByRole("combobox").fill("annas-laptop");
		await desk.getByRole("option", { name: "annas-laptop" }).first().waitFor();
		assert((await desk.getByRole("option", { name: /Open a terminal/ }).count()) === 0, "a terminal is offered that is refused");
		await desk.keyboard.press("Escape");
		await s.go(desk, "#/devices/annas-laptop/desktop");
		await desk.getByRole("button", { name: "Ask", exact: true }).click();
		await visible(desk, "Waiting for the person at the device");
		const now = page.getByRole("region", { name: "Right now" });
		await until("the owner has agreed", async () => {
			ask(x, "xdotool", "key", "Tab", "Return");
			return (await now.getByRole("cell", { name: "control" }).count()) === 1;
		});
		await now.getByRole("cell", { name: "desk" }).waitFor();
		await s.show(page, "owner-busy");
		await page.getByRole("button", { name: "End all sessions" }).click();
		await visible(page, "This ends 1 active session immediately");
		await page.getByRole("dialog").getByRole("button", { name: "End all sessions" }).click();
		await visible(page, "Nobody is connected");
		await desk.getByText("ended").first().waitFor();
		await page.getByRole("button", { name: "Leave the mesh" }).click();
		await visible(page, "deletes the machine's keys permanently");
		await page.getByRole("dialog").getByRole("button", { name: "Leave the mesh" }).click();
		await visible(page, "This machine has left the mesh");
		await until("the mesh has heard", () => !JSON.parse(s.warren("devices", "--json")).some((d) => d.name === "annas-laptop" && !d.revoked));
	},
};
