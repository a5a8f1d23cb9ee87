// Backups with real restic, from the empty page to a restored file, and then a list that is made up.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { fakeCustomers, hostile } from "../fake.mjs";
import { assert, navigate, until, visible } from "../story.mjs";
import { switchTo } from "./customers.mjs";
import { fake } from "./jobs.mjs";
import { button, card, dialog, field, inGerman, row } from "./sensors.mjs";

const markup = '<img src=x onerror="alert(1)"> 100%25 [a].txt';
const tab = (page) => page.locator(".siblings").getByRole("link", { name: "Backups" });

/** Waits until the dialog of a task says this, and closes it. */
async function ends(page, text) {
	await dialog(page).getByRole("status").getByText(text).waitFor();
	await button(dialog(page), "Done").click();
}

async function setUp(s, page, data) {
	await navigate(page, "Backups");
	await visible(page, "No machine is backed up");
	await s.show(page, "backups-empty");
	await button(page, "Add a store").click();
	await field(page, "Name").fill("nas");
	await field(page, "Machine").fill("hq-2");
	await field(page, "Folder").fill("relative");
	await button(page, "Sign and save").click();
	await dialog(page).getByRole("alert").getByText("is not an absolute path").waitFor();
	await field(page, "Folder").fill(s.folder());
	await button(page, "Sign and save").click();
	await button(page, "Add a plan").click();
	await field(page, "Name").fill("shop");
	await dialog(page).locator("input[list]").fill("kiosk-1");
	await field(page, "Files and folders").fill(data);
	await dialog(page).getByLabel("Repeat").selectOption("cron");
	await dialog(page).locator("input.mono").fill("0 2 29 2 *");
	await field(page, "Overdue after (hours)").fill("36");
	await field(page, "Restore within (minutes)").fill("30");
	await s.show(page, "backups-plan");
	await button(page, "Sign and save").click();
	await row(page, "kiosk-1").getByText("No backup yet").waitFor();
	await row(page, "kiosk-1").getByText("at most 36 h").waitFor();
	await row(page, "kiosk-1").getByText("never").first().waitFor();
	await tab(page).getByText("1").waitFor();
}

/** The first backup meets a locked key, and goes on once that is unlocked. */
async function takeLocked(s, page) {
	await s.go(page, "#/technicians");
	await button(page, "Set a passphrase").click();
	await field(page, "New passphrase").fill("correct horse");
	await field(page, "Repeat the new passphrase").fill("correct horse");
	await button(page, "Save").click();
	await button(page, "Lock").click();
	await visible(page, "Your key is locked");
	await s.go(page, "#/backups");
	await button(page, "Back up now: kiosk-1, shop").click();
	await page.getByLabel("Passphrase").fill("correct horse");
	await page.keyboard.press("Enter");
	await ends(page, "Backed up 2 files");
	await s.go(page, "#/technicians");
	await button(page, "Remove the passphrase").click();
	await field(page, "Present passphrase").fill("correct horse");
	await button(page, "Save").click();
	await button(page, "Set a passphrase").waitFor();
	await s.go(page, "#/backups");
}

/** A backup that has lost its data is marked until somebody accepts its size. */
async function acceptShrunk(s, page, data) {
	rmSync(join(data, "orders"), { recursive: true });
	writeFileSync(join(data, "prices.txt"), "0");
	await button(page, "Back up now: kiosk-1, shop").click();
	await ends(page, "less than half its earlier size");
	await row(page, "kiosk-1").getByText("Much smaller").waitFor();
	await button(page, "Accept the size: kiosk-1, shop").click();
	await dialog(page).getByText("has shrunk from 12 B to 1 B").waitFor();
	await button(dialog(page), "Accept the size").click();
	await row(page, "kiosk-1").locator(".badge.ok").waitFor();
}

/** The cards say which store does not work, and which plan covers no machine. */
async function faultySettings(s, data) {
	s.warren("snapshots", "plans", "add", "typo", "tag:wbe", "--path", data, "--store", "nas");
	const page = await s.enter();
	await s.go(page, "#/backups");
	await visible(card(page, "Stores"), "Working");
	const plan = (name) => card(page, "Plans").locator(".backup-entry", { hasText: name });
	await visible(plan("typo"), "Covers no machine");
	assert((await plan("shop").locator(".badge").count()) === 0, "a plan with a machine is marked");

	let stores = {};
	await fake(page, "snapshots", "SnapshotService/List", "ListResponseSchema", (list) => ({ ...list, stores }));
	await page.reload();
	await visible(card(page, "Stores"), "Unknown");
	stores = { nas: { $typeName: "warren.snapshot.v1.StoreState", state: "offline", reason: "hq-2 is offline" } };
	await page.reload();
	await card(page, "Stores").getByText("Offline", { exact: true }).waitFor();
	await visible(card(page, "Stores"), "hq-2 is offline");
	await s.show(page, "backups-faults", () => plan("typo").scrollIntoViewIfNeeded());
	await page.unrouteAll({ behavior: "ignoreErrors" });
	await page.close();
	s.warren("snapshots", "plans", "remove", "typo", "--yes");
}

/** 3,000 rows of ten customers. The first five need attention. */
function manyRows() {
	const [w, now, hour] = [new BinaryWriter(), Date.now(), 3_600_000];
	const odd = [{ 13: "failed", 14: hostile[2] }, { 13: "overdue", 15: now - 50 * hour, 17: now - 14 * hour }, { 20: 9e10 }, { 22: 9000 }, { 13: "unverified", 15: 0, 16: 0, 22: 0, 28: 1 }];
	for (let i = 0; i < 3000; i++) {
		const last = now - ((i * 7) % 24) * hour - hour;
		const fields = { 1: String(i), 2: `host-${i}`, 3: `firm-${i % 10}`, 5: "files", 7: "nas", 13: "ok", 15: last, 16: now - 70 * hour, 17: last + 36 * hour, 18: 20_000, 19: 2e10, 22: 1500, 23: 36 * 3600, 24: 7200, ...odd[2999 - i] };
		w.tag(1, 2).fork();
		for (const [number, value] of Object.entries(fields)) {
			typeof value === "string" ? w.tag(Number(number), 2).string(value) : w.tag(Number(number), 0).int64(value);
		}
		w.join();
	}
	w.tag(6, 2).fork().tag(1, 2).string("forgotten").tag(2, 2).string("the-file-server-that-everybody-has-forgotten-in-the-cellar").tag(3, 2).string("firm-1").join();
	return Buffer.from(w.tag(4, 0).bool(true).finish());
}

async function many(s) {
	const page = await s.enter();
	const body = manyRows();
	await page.route("**/warren.snapshot.v1.SnapshotService/List", (r) => r.fulfill({ contentType: "application/proto", body }));
	await fakeCustomers(page, 10, 30, []);
	await s.go(page, "#/backups");
	await visible(page, "2995 verified");
	await visible(page, "1 server without a plan");
	await card(page, "Servers without a plan").getByText("in-the-cellar").waitFor();
	await visible(page, "No controller answers");
	await tab(page).getByText("5").waitFor();
	const states = await page.locator(".backup-rows .badge").allInnerTexts();
	assert(states.length === 50 && states.slice(0, 6).join() === "Overdue,Failed,Not verified,Slow to restore,Much smaller,Verified", `the list has ${states}`);
	await row(page, "host-2999").getByText(hostile[2]).waitFor();
	const unreported = await row(page, "host-2995").innerText();
	assert(unreported.includes("unknown") && !unreported.includes("never"), `the row of a store that has not reported says ${unreported}`);
	await s.show(page, "backups-many");
	const began = Date.now();
	await page.getByRole("searchbox").fill("host-1234");
	await row(page, "host-1234").waitFor();
	s.measure("finding one of 3,000 rows", `${Date.now() - began} ms`);
	await page.getByRole("searchbox").fill("");
	await switchTo(page, "Firm 9 Ltd");
	await visible(page, "299 verified");
	assert((await page.getByText("without a plan").count()) === 0, "another customer's server is counted");
	await tab(page).getByText("1").waitFor();
	assert((await row(page, "host-2998").count()) === 0, "another customer's machine is listed");
}

export const backups = {
	async backups(s) {
		const [data, elsewhere] = [s.folder(), s.folder()];
		const file = join(data, "orders", markup);
		const reads = (path, text) => assert(readFileSync(path, "utf8") === text, `${path} does not hold "${text}"`);
		mkdirSync(join(data, "orders"), { recursive: true });
		writeFileSync(file, "first");
		writeFileSync(join(data, "prices.txt"), "prices");
		s.endings.push(() => ["plans", "stores"].forEach((kind) => JSON.parse(s.warren("snapshots", kind, "--json")).forEach(({ name }) => s.warren("snapshots", kind, "remove", name, "--yes"))));

		const page = await s.enter();
		await setUp(s, page, data);
		await takeLocked(s, page);
		await row(page, "kiosk-1").getByText("Not verified").waitFor();
		await button(page, "Verify: kiosk-1, shop").click();
		await ends(page, "restored samples");
		await row(page, "kiosk-1").locator(".badge.ok").waitFor();
		await until("nothing needs attention", async () => (await tab(page).innerText()).trim() === "Backups");
		writeFileSync(file, "second");
		await button(page, "Back up now: kiosk-1, shop").click();
		await ends(page, "Backed up 2 files");
		await button(page, "Run a drill").click();
		await card(page, "Backups of the controllers").getByText("desk · nas").waitFor();
		await s.show(page, "backups");
		await faultySettings(s, data);

		// One file of the earlier backup goes to another machine.
		await page.getByRole("link", { name: "Browse: kiosk-1, shop" }).click();
		await page.getByLabel("Backup of").selectOption({ index: 1 });
		await button(page.getByRole("table"), "state").click();
		await button(page.getByRole("table"), "orders").click();
		await page.getByLabel(`Select ${markup}`).check();
		await s.show(page, "backups-browse");
		const restore = async (which, machine, dir, overwrite) => {
			await button(page, which).click();
			await field(page, "To the machine").fill(machine);
			await field(page, "Into the folder").fill(dir);
			if (overwrite) {
				await field(page, "Overwrite existing files").check();
				await s.show(page, "backups-restore");
			}
			assert((await page.locator("main img, [role=dialog] img").count()) === 0, "a file's name became markup");
			await button(dialog(page), "Restore").click();
		};
		await restore("Restore selected (1)", "nowhere", elsewhere);
		await dialog(page).getByRole("alert").getByText("nowhere").waitFor();
		await button(page, "Cancel").click();
		await restore("Restore selected (1)", "hq-3", elsewhere);
		await ends(page, "has written 5 B");
		reads(join(elsewhere, file), "first");
		assert(!existsSync(join(elsewhere, data, "prices.txt")), "a file was restored that was not selected");

		// What is there stays, unless overwriting is ticked.
		writeFileSync(join(elsewhere, file), "edited");
		await restore("Restore everything", "kiosk-1", elsewhere);
		await ends(page, "Left 1 existing file unchanged");
		reads(join(elsewhere, file), "edited");
		reads(join(elsewhere, data, "prices.txt"), "prices");
		await restore("Restore selected (1)", "kiosk-1", elsewhere, true);
		await ends(page, "has written 5 B");
		reads(join(elsewhere, file), "first");

		// What cannot be restored is listed.
		const blocked = s.folder();
		mkdirSync(join(blocked, file), { recursive: true });
		await restore("Restore everything", "kiosk-1", blocked);
		await dialog(page).getByText("Not restored (1)").waitFor();
		await s.show(page, "backups-failures");
		await ends(page, "Partial");
		reads(join(blocked, data, "prices.txt"), "prices");
		await inGerman(s, { backups: ".backup-rows table", [page.url().split("#/")[1]]: ".backup-entry" });

		await page.getByRole("link", { name: "All backups" }).click();
		await acceptShrunk(s, page, data);
		await button(page, "Remove the plan shop").click();
		await button(page, "Remove").click();
		await page.getByLabel("Show backups that no plan continues (1)").check();
		await row(page, "kiosk-1").getByText("Retired").waitFor();
		await button(page, "Remove the store nas").click();
		await button(page, "Remove").click();
		await visible(page, "A store is a folder");
		await many(s);
	},
};
