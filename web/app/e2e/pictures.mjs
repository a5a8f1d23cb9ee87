// Makes the pictures of the README and the manual from warren demo --tour: `make screens`.
// They replace all pictures in docs/screens. WARREN_SCREENS names another folder, for a trial.
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { addAuthenticator, android, button } from "./outside.mjs";
import { root } from "./screens.mjs";
import { assert, desktop, openBrowser, patience, until, visible } from "./story.mjs";
import { startTour } from "./tour.mjs";

const bin = join(root, "bin/warren");
const docs = join(root, "docs");
const manualFolder = join(docs, "screens");
const folder = resolve(root, process.env.WARREN_SCREENS ?? manualFolder);
// The Backups page shows this folder, so its name is not a random one.
const tourDir = join(tmpdir(), "warren-tour");

const go = (page, path) => page.evaluate((hash) => location.assign(hash), `#/${path}`);

/** Each picture by its name, with the way to its page. The first three are the README's. */
const pictures = {
	async overview(page) {
		await go(page, "overview");
		await visible(page, "Black toner of reception-printer is low");
	},
	async customer(page) {
		await go(page, "customers/harbour");
		await visible(page, "Monthly report");
	},
	async switch(page) {
		await go(page, "devices/dental-switch");
		await visible(page, /Mbit\/s/);
	},
	async manager(page) {
		await go(page, "customers/harbour");
		await button(page, "Edit").click();
		await page.getByLabel("Sites that they may assign").scrollIntoViewIfNeeded();
	},
	async job(page) {
		await go(page, "jobs");
		await page.getByRole("link", { name: "morning-disk-check" }).click();
		await visible(page, "Earlier runs");
	},
	async proposal(page) {
		await go(page, "jobs");
		await button(page, "Review").click();
		await button(page, "Sign and run").waitFor();
	},
	async vulnerabilities(page) {
		await go(page, "patches/vulnerabilities");
		await visible(page, "CVE-0000-0001");
	},
	async "backup-list"(page) {
		await go(page, "backups");
		await visible(page, "Verified");
	},
	async "controller-backups"(page) {
		await go(page, "backups");
		await page.getByText("Last drill").scrollIntoViewIfNeeded();
	},
	async "ticket-queue"(page) {
		await go(page, "tickets");
		await visible(page, "The card terminal loses its connection");
	},
	async ticket(page) {
		await go(page, "tickets");
		await page.getByRole("link", { name: "The card terminal loses its connection" }).click();
		await button(page, "Desktop").waitFor();
	},
	async recording(page) {
		await go(page, "recordings");
		await page.getByRole("link", { name: /\d:\d\d/ }).first().click();
		await visible(page, "Mem:");
	},
	async "site-map"(page) {
		await go(page, "sites");
		await page.getByRole("link", { name: "Quay Street" }).click();
		await page.locator(".topology-device").filter({ hasText: "xray-pc" }).waitFor();
		await page.getByRole("region", { name: "Map" }).scrollIntoViewIfNeeded();
	},
	async desktop(page) {
		await go(page, "devices/reception-pc/desktop");
		await page.locator("[data-quality]").waitFor();
		await sleep(3000); // for the programs of the virtual display
	},
	async summary(page) {
		await go(page, "customers/harbour/report");
		await page.frameLocator(".report-frame").frameLocator("iframe").getByRole("heading").first().waitFor();
	},
};

/** These change the tour, and so come last. */
const faultPictures = {
	async undelivered(page, warren) {
		const address = join(tourDir, "chat-address.txt");
		writeFileSync(address, "http://127.0.0.1:1/");
		warren("alerts", "notify", "add", "webhook", "team-chat", "--secret-file", address, "--yes");
		await go(page, "overview");
		await visible(page, /team-chat/);
	},
	async "backup-shrunk"(page, warren) {
		const files = join(tourDir, "generated-files");
		for (const name of readdirSync(files).slice(1)) {
			rmSync(join(files, name));
		}
		warren("snapshots", "take", "dental-server");
		await go(page, "backups");
		await visible(page, "Accept the size");
	},
};

/** The pictures of a phone under the technician's public name, by the names of their files. */
async function phonePictures(browser, warren) {
	const page = await browser.newPage({ ...android, locale: "en-GB", colorScheme: "light", ignoreHTTPSErrors: true });
	await addAuthenticator(page);
	const taken = new Map();
	const take = async (name, text) => {
		await visible(page, text);
		await sleep(1500);
		taken.set(`${name}-light-phone.png`, await page.screenshot());
	};
	await page.goto(warren("assist", "--no-open"));
	await take("guest", "Share my camera");
	await page.goto(warren("console", "pair", "phone", "--trust-ingress"));
	await button(page, "Make a passkey").tap();
	await take("on-call", "Black toner");
	await go(page, "terminal");
	await button(page, "New terminal").tap();
	await page.getByRole("combobox", { name: "Device" }).fill("bakery-server");
	await button(page, "Open").tap();
	await page.getByLabel("Command line").fill("PS1='$ '; clear; df -h --output=size,used,pcent /");
	await button(page, "Enter").tap();
	await take("touch-terminal", "Use%");
	await page.getByLabel("Command line").fill("exit");
	await button(page, "Enter").tap();
	return taken;
}

const fileOf = (name) => `${name}-light-desktop.png`;

/** Returns the pictures as PNG, by the names of their files. */
async function takePictures(browser, status) {
	assert(status.tour.no_backup === "", status.tour.no_backup);
	const { state } = status.nodes.find((node) => node.role === "technician");
	const warren = (...args) => {
		const result = spawnSync(bin, ["--state", state, ...args], { encoding: "utf8" });
		assert(result.status === 0, `warren ${args.join(" ")}: ${result.stderr}`);
		return result.stdout;
	};
	assert(!warren("version").includes("-dirty"), "the pictures would show a version that ends in -dirty; try: make screens");

	const page = await browser.newPage({ viewport: desktop, locale: "en-GB", colorScheme: "light", reducedMotion: "reduce" });
	page.setDefaultTimeout(patience);
	await page.goto(status.tour.console);
	await visible(page, "Black toner of reception-printer is low");

	console.error("Waiting until the machines have read their updates ...");
	const updatesRead = async () => {
		await sleep(2000);
		return JSON.parse(warren("devices", "has(device.updates.pending)", "--json")).length === status.nodes.length;
	};
	await until("every machine has read its updates", updatesRead);
	await page.reload(); // the tiles would take a while to notice

	const takeAll = async (ways) => {
		const taken = [];
		for (const [name, open] of Object.entries(ways)) {
			await open(page, warren);
			await until(`${name} has loaded`, async () => (await page.locator(".skeleton").count()) === 0);
			await page.mouse.move(0, 0);
			await sleep(1500); // for the cards that load without a skeleton
			taken.push([fileOf(name), await page.screenshot()]);
			console.error(fileOf(name));
		}
		return taken;
	};
	return new Map([...(await takeAll(pictures)), ...(await phonePictures(browser, warren)), ...(await takeAll(faultPictures))]);
}

/** The names of the files in docs/screens that the README and the manual link to. */
function linkedFiles() {
	const pages = readdirSync(docs, { recursive: true }).filter((name) => name.endsWith(".md"));
	const text = ["../README.md", ...pages].map((name) => readFileSync(join(docs, name), "utf8")).join("\n");
	return new Set(Array.from(text.matchAll(/screens\/([\w-]+\.png)/g), (match) => match[1]));
}

const browser = await openBrowser();
const tour = startTour(bin, tourDir);
let taken;
try {
	taken = await takePictures(browser, await tour.ready());
} finally {
	await browser.close();
	await tour.stop();
}

mkdirSync(folder, { recursive: true });
if (folder === manualFolder) {
	for (const file of readdirSync(folder).filter((name) => name.endsWith(".png"))) {
		rmSync(join(folder, file));
	}
}
for (const [file, png] of taken) {
	writeFileSync(join(folder, file), png);
}
const linked = linkedFiles();
for (const file of [...taken.keys()].filter((name) => !linked.has(name))) {
	console.error(`note: no page links to ${file}`);
}
for (const file of [...linked].filter((name) => !taken.has(name))) {
	console.error(`A page links to ${file}, which is not made. Remove the link, or add the picture to web/app/e2e/pictures.mjs.`);
	process.exitCode = 1;
}
