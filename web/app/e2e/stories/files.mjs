// The file panel. The demo's devices share this machine's disk, so the story sees what arrives.
import { randomBytes } from "node:crypto";
import { existsSync, linkSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { dirname, join } from "node:path";
import { display, opened, watched } from "../screen.mjs";
import { assert, terminal, until, visible } from "../story.mjs";
import { leftOver, onlyEnglish } from "../words.mjs";

const button = (within, name) => within.getByRole("button", { name, exact: true });
const link = (page, name) => page.locator(".file-panel").getByRole("link", { name, exact: true });
const answer = (page, name) => button(page.getByRole("dialog").last(), name).click();
const address = (path, more) => `#/devices/kiosk-1/files?${new URLSearchParams({ path, ...more })}`;
const holds = (path, content) => until(`${path} has its content`, () => readFileSync(path).equals(Buffer.from(content)));
const unfinished = (dir) => readdirSync(dir).some((name) => name.includes(".warren-"));
const utf16 = (text) => Buffer.from(`\ufeff${text}`, "utf16le");

function put(dir, name, content) {
	const path = join(dir, name);
	mkdirSync(dirname(path), { recursive: true });
	writeFileSync(path, content);
	return path;
}

/** A sparse file that no transfer finishes. */
function huge(dir, name) {
	const path = put(dir, name, "");
	truncateSync(path, 8e9);
	return path;
}

async function choose(page, name, action) {
	await button(page, `Actions for ${name}`).click();
	await page.getByRole("menuitem", { name: action }).click();
}

async function pick(page, label, paths) {
	const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, label).click()]);
	await chooser.setFiles(paths);
}

const download = async (page, name) => (await Promise.all([page.waitForEvent("download"), choose(page, name, "Download")]))[0];

/** Drags files in from outside the browser. */
async function drop(s, page, paths, picture) {
	const browser = await page.context().newCDPSession(page);
	const send = (type) => browser.send("Input.dispatchDragEvent", { type, x: 700, y: 420, data: { items: [], files: paths, dragOperationsMask: 1 } });
	await send("dragEnter");
	await visible(page, "Drop to upload");
	await s.picture(page, picture);
	await send("drop");
}

async function uploads({ s, page, here, there }) {
	await visible(page, "This folder is empty");
	const content = randomBytes(5_000_001);
	await pick(page, "Upload files", [put(here, "backup 100%.tar", content), put(here, "empty", "")]);
	await holds(join(there, "backup 100%.tar"), content);
	await link(page, "empty").waitFor();

	// Browsers read a dropped folder 100 entries at a time.
	for (let i = 0; i < 105; i++) {
		put(here, `site/pages/${i}.html`, "first");
	}
	mkdirSync(join(here, "site/cache"));
	await drop(s, page, [join(here, "site")], "files-drop");
	await link(page, "site").waitFor();
	assert(readdirSync(join(there, "site"), { recursive: true }).length === 107, "the folder is not complete");

	put(here, "site/pages/7.html", "second");
	for (const [choice, result] of [["Skip", "first"], ["Replace", "second"]]) {
		await pick(page, "Upload folder", join(here, "site"));
		await page.getByLabel("Do the same for all other files").check();
		await s.picture(page, "files-replace");
		await answer(page, choice);
		await page.locator(".transfers li").first().getByText(choice === "Skip" ? "105 skipped" : "Uploaded").waitFor();
		await holds(join(there, "site/pages/7.html"), result);
	}
	await button(page, "Clear finished").click();

	await pick(page, "Upload files", huge(here, "disk.img"));
	await visible(page, /B\/s · [\d:]+ left/);
	await s.picture(page, "files-progress");
	await button(page, "Cancel the transfer of disk.img").click();
	await until("nothing is left of it", () => !unfinished(there) && !existsSync(join(there, "disk.img")));

	const file = await download(page, "backup 100%.tar");
	assert(file.suggestedFilename() === "backup 100%.tar", `saved as ${file.suggestedFilename()}`);
	await holds(await file.path(), content);
	const archive = await download(page, "site");
	assert(archive.suggestedFilename() === "site.zip" && readFileSync(await archive.path()).includes("site/pages/104.html"), "the archive is wrong");
}

async function whatUploadsLeaveOut({ s, page, here, there }) {
	for (let i = 0; i < 30; i++) {
		put(here, `tree/${i}.txt`, "new");
	}
	for (const name of ["clash", "blocked/inner.txt", "link.conf"]) {
		put(here, `tree/${name}`, "new");
	}
	mkdirSync(join(there, "tree/clash"), { recursive: true });
	for (const name of ["blocked", "0.txt", "real.conf"]) {
		put(there, `tree/${name}`, "old");
	}
	symlinkSync("real.conf", join(there, "tree/link.conf"));

	// The answer for all files is none for the link. Either question may come first.
	await pick(page, "Upload folder", join(here, "tree"));
	const asked = [];
	while (asked.length < 2) {
		const question = page.getByRole("dialog").getByText("already exists").filter({ hasNotText: asked[0] ?? "nothing" });
		asked.push(await question.textContent());
		await page.getByLabel("Do the same for all other").check();
		await answer(page, "Replace");
	}
	assert(asked.some((text) => text.includes("symbolic link to real.conf")), `no question names the link: ${asked}`);
	const row = page.locator(".transfers li").first();
	for (const text of ["Incomplete: 2 files left out", "tree/clash", "tree/blocked/", "empty folders"]) {
		await row.getByText(text).waitFor();
	}
	await s.show(page, "files-left-out");
	assert(readdirSync(join(there, "tree")).length === 34, "a clash has stopped the other files");
	await holds(join(there, "tree/0.txt"), "new");
	await holds(join(there, "tree/real.conf"), "old");

	put(there, "tree/Real.conf", "other");
	await download(page, "tree");
	await visible(page, "1 renamed");
	rmSync(join(there, "tree"), { recursive: true });
}

async function oddNames({ s, page, there }) {
	writeFileSync(Buffer.from(join(there, "caf\xe9\n.txt"), "latin1"), "odd");
	put(there, '<img src="x">\u202etxt.exe', "");
	put(there, "__proto__", "");
	symlinkSync("site/pages", join(there, "current"));
	await button(page, "Reload").click();
	await link(page, '<img src="x">\\u202etxt.exe').press("Space");
	await s.show(page, "files");
	await button(page, "Clear finished").click();
	await link(page, "caf\\xE9\\n.txt").press("F2");
	await page.getByRole("textbox", { name: "Name" }).fill("empty");
	await answer(page, "Rename");
	await visible(page, "“empty” already exists");
	await page.getByRole("textbox", { name: "Name" }).fill("café.txt");
	await page.keyboard.press("Enter");
	await holds(join(there, "café.txt"), "odd");
	await page.getByLabel("Select site").check();
	await button(page, "Delete").click();
	await visible(page, "Delete site and 1 more?");
	await answer(page, "Delete");
	await page.getByLabel("Select site").waitFor({ state: "detached" });
	assert(!readdirSync(there).some((name) => /site|img/.test(name)), "not all was deleted");
}

async function editing({ s, page, there }) {
	const path = join(there, "app.ini");
	writeFileSync(path, utf16("[till]\r\nname=Süd\r\n"), { mode: 0o640 });
	await button(page, "Reload").click();
	await link(page, "backup 100%.tar").click();
	await visible(page, "larger than 1 MiB");
	await answer(page, "Cancel");
	await choose(page, "app.ini", "Edit");
	await page.getByRole("textbox", { name: "app.ini" }).press("Control+End");
	await page.keyboard.type("port=9\n");
	await page.keyboard.press("Escape");
	await visible(page, "Discard your changes?");
	await answer(page, "Cancel");
	writeFileSync(path, "somebody else's");
	await page.getByRole("textbox", { name: "app.ini" }).press("Control+s");
	await visible(page, "has changed on the device");
	await s.show(page, "files-edit");
	await answer(page, "Overwrite");
	await holds(path, utf16("[till]\r\nname=Süd\r\nport=9\r\n"));
	assert((statSync(path).mode & 0o777) === 0o640, "the mode has changed");

	await choose(page, "app.ini", "Edit");
	await page.getByRole("textbox", { name: "app.ini" }).press("Control+End");
	await page.keyboard.type("x");
	renameSync(path, `${path}.old`);
	await answer(page, "Save");
	await visible(page, "does not exist");
	await s.show(page, "files-edit-gone");
	const edited = utf16("[till]\r\nname=Süd\r\nport=9\r\nx");
	const [text] = await Promise.all([page.waitForEvent("download"), answer(page, "Download the text")]);
	await holds(await text.path(), edited);
	await answer(page, "Create it again");
	await holds(path, edited);
	assert((statSync(path).mode & 0o777) === 0o640, "the new file has another mode");
}

async function largeFolder({ s, page, there }) {
	await button(page, "New folder").click();
	await page.getByRole("textbox", { name: "Name" }).fill("many");
	await answer(page, "Create");
	await link(page, "many").waitFor();
	for (let i = 1; i < 50_000; i++) {
		linkSync(join(there, "empty"), join(there, "many", `log-${i}`));
	}
	put(there, "many/log-7.gz", "the largest");
	const began = Date.now();
	await link(page, "many").press("Enter");
	await visible(page, "50,000 items");
	s.measure("50,000 entries", `${Date.now() - began} ms`);
	await link(page, "log-1").and(page.locator(":focus")).waitFor();
	await page.keyboard.press("End");
	await link(page, "log-49999").waitFor();
	await page.getByLabel("Filter by name").fill("LOG-7");
	await visible(page, "1,112 items");
	await button(page, "Size").click();
	await page.locator(".grid-body").evaluate((rows) => rows.scrollTo(0, 0));
	await page.locator('[data-row="0"]').getByText("log-7.gz").waitFor();
	await link(page, "state").click();
}

async function outage({ s, page, here, there }) {
	huge(there, "dump");
	await button(page, "Reload").click();
	const cut = await download(page, "dump");
	await pick(page, "Upload files", join(here, "disk.img"));
	await until("the upload has begun", () => unfinished(there));
	s.warren("demo", "stop", "kiosk-1", "--dir", s.mesh.dir);
	try {
		assert((await cut.failure()) !== null, "the browser takes a cut download for complete");
		await button(page.locator(".file-panel"), "Try again").click();
		await visible(page, /kiosk-1 is (offline|not responding)/);
		await page.locator("h1").getByRole("img", { name: "offline" }).waitFor();
		await s.axe(page, "files, offline");
		await s.picture(page, "files-offline");
	} finally {
		s.warren("demo", "start", "kiosk-1", "--dir", s.mesh.dir);
	}
	await link(page, "dump").waitFor();
	await until("the unfinished upload is removed", () => !unfinished(there));
	await button(page, "Clear finished").click();
}

async function dropsElsewhere({ s, page, here, there }) {
	const x = await display(s);
	await watched(s, x, "till-files");
	await terminal(s, page);
	await drop(s, page, [put(here, "terminal.txt", "terminal")], "files-drop-terminal");
	await page.getByLabel("Folder on the device").fill(there);
	await s.picture(page, "files-onto-terminal");
	await page.keyboard.press("Enter");
	await holds(join(there, "terminal.txt"), "terminal");
	await page.locator(".xterm-helper-textarea:focus").waitFor({ state: "attached" });
	await page.keyboard.type("exit 3\n");
	await page.locator(".term-over").getByText("exit 3").waitFor();

	// The display belongs to whoever runs this test.
	const name = `warren-e2e-${randomBytes(6).toString("hex")}`;
	const arrives = join(userInfo().homedir, "Downloads", name);
	s.folders.push(arrives);
	await s.go(page, `#/devices/till-files/desktop?display=${x.name}`);
	await opened(page);
	await drop(s, page, [put(here, name, "desktop")], "files-drop-desktop");
	await holds(arrives, "desktop");
}

export const files = {
	async files(s) {
		const scene = { s, page: await s.enter(), here: s.folder(), there: s.folder() };
		const { page, there } = scene;
		const sessions = () => JSON.parse(s.warren("sessions", "--json")).filter((x) => x.verb === "files").map((x) => x.id);
		mkdirSync(there);
		await s.go(page, address(there, { user: "nobody-here" }));
		await visible(page, "Choose");
		await button(page, "Change user").click();
		await page.getByLabel("User on the device").fill("");
		await answer(page, "Open");
		await visible(page, "0 items");
		const first = sessions();
		for (const part of [uploads, whatUploadsLeaveOut, oddNames, editing, largeFolder]) {
			await part(scene);
		}
		assert(first.length === 1 && String(sessions()) === String(first), "the panel has not kept one session");
		await outage(scene);
		await dropsElsewhere(scene);
		await until("the session ends with the panel and its transfers", () => sessions().length === 0);

		const german = await s.enter({ locale: "de-DE", viewport: { width: 390, height: 844 } });
		await s.go(german, address(join(there, "fehlt")));
		await visible(german, "„fehlt“ gibt es auf dem Gerät nicht");
		await link(german, "state").click();
		await link(german, "dump").waitFor();
		await s.fits(german, "files, German");
		await s.picture(german, "files-german");
		const english = await leftOver(german, await onlyEnglish());
		assert(english.length === 0, `in English: ${english}`);
	},
};
