// What the machines report, from the overview's first line to the report about it.
// The readings are those of the machine that plays this, which may have alerts of
// its own; only the demo's expiring certificate is counted on.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { release } from "node:os";
import { assert, finding, until, visible } from "../story.mjs";

const certificate = /Certificate .*shop\.pem on kiosk-1 expires in \d days/;
const nobody = "Nobody is notified of alerts yet";
const patient = { timeout: 150_000 };

const button = (within, name) => within.getByRole("button", { name, exact: true });
const card = (page, name) => page.getByRole("region", { name, exact: true });
const tab = (page, name) => page.getByRole("tab", { name, exact: true }).click();
const sign = (page) => button(page.getByRole("dialog"), "Sign and save").click();
const listed = (page, names) => until(`the list is ${names}`, async () => (await page.locator(".grid-row a.name").allInnerTexts()).join(" ") === names);

/** The different periods that the charts of a page show. */
const periods = (page) => page.locator(".plot").evaluateAll((all) => [...new Set(all.map((e) => e.ariaLabel.split(". ")[0]))]);

/** Waits until the first chart fits its box and has a line: pixels that are not the grey of its axes. */
const drawn = (page) =>
	page.waitForFunction(() => {
		const canvas = document.querySelector(".plot canvas");
		if (!canvas?.width || canvas.clientWidth !== canvas.closest(".plot").clientWidth) {
			return false;
		}
		const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
		return data.some((red, i) => i % 4 === 0 && data[i + 3] > 128 && data[i + 2] - red > 80);
	});

async function overview(s, page) {
	await s.go(page, "#/overview");
	await until("the demo's alert fires", () => JSON.parse(s.warren("alerts", "--json")).some((a) => a.state === "firing" && certificate.test(a.summary)), patient.timeout);
	await finding(page, certificate);
	assert((await page.locator(".health .sign.ok").count()) === 0, "a green tick beside an alert");
	await card(page, "Fullest disks").getByRole("listitem").first().waitFor();
	await card(page, "Least busy").getByRole("listitem").or(page.getByText("No online machine averages under")).first().waitFor();
	const idle = await card(page, "Least busy").locator(".num").allInnerTexts();
	assert(idle.every((share) => Number.parseFloat(share) <= 50), `among the least busy: ${idle}`);
	await finding(page, nobody);
	await s.show(page, "overview-alert");
	await card(page, "Health by site").getByRole("row", { name: /Bremen/ }).getByRole("link").last().click();
	await listed(page, "kiosk-1");
	await button(page, "Clear filter: With alerts").waitFor();
}

async function device(s, page) {
	await s.go(page, "#/devices/kiosk-1");
	await visible(page, certificate);
	await card(page, "System").getByText(release()).waitFor();
	await s.show(page, "device", drawn);

	await tab(page, "Inventory");
	await card(page, "Installed packages").waitFor(patient);
	await s.show(page, "device-inventory");
	await page.getByRole("searchbox").fill("chromium");
	await card(page, "Installed packages").getByRole("cell", { name: "chromium", exact: true }).waitFor();
	await tab(page, "Changes");
	await page.getByRole("searchbox", { name: "Filter changes" }).waitFor();

	await tab(page, "Live");
	await page.locator(".grid-row").first().waitFor();
	const time = () => page.locator(".live-age time").getAttribute("datetime");
	const first = await time();
	await until("another frame", async () => (await time()) !== first);
	await button(page, "Pause").click();
	await s.show(page, "device-live");
	await button(page, "PID").click();
	const pids = (await page.locator(".grid-row > :nth-child(2)").allInnerTexts()).map(Number);
	assert(pids.length > 1 && pids.every((pid, i) => i === 0 || pid < pids[i - 1]), `sorted by PID: ${pids}`);
}

async function charts(s, page) {
	await s.go(page, "#/devices/kiosk-1/charts");
	await visible(page, "Readings began less than an hour ago");
	await s.show(page, "device-charts", drawn);
	const legends = async () => String(await page.locator(".chart-legend").allInnerTexts());
	const first = await legends();
	await until("the charts fill", async () => (await legends()) !== first, patient.timeout);

	const change = async (what, act) => {
		const [before] = await periods(page);
		await act();
		await until(what, async () => {
			const now = await periods(page);
			return now.length === 1 && now[0].split(" to ")[0] !== before.split(" to ")[0];
		});
	};
	await change("all charts show a month", () => button(page, "30 days").click());
	await change("all charts zoom", async () => {
		const box = await page.locator(".u-over").first().boundingBox();
		await page.mouse.move(box.x + box.width * 0.7, box.y + 40);
		await page.mouse.down();
		await page.mouse.move(box.x + box.width - 1, box.y + 40, { steps: 3 });
		await page.mouse.up();
	});
	assert((await button(page, "30 days").getAttribute("aria-pressed")) === "false", "dragging has not zoomed");
	await change("they zoom by key", () => button(page, "Zoom in").press("Enter"));

	await s.go(page, "#/compare/kiosk-1");
	await page.getByRole("searchbox").fill("kiosk");
	await button(page, "Add kiosk-2").click();
	await card(page, "Memory").getByRole("listitem").filter({ hasText: /kiosk-2\s*[\d.]+\s%/ }).waitFor(patient);
	await s.show(page, "compare", drawn);
}

async function search(s, page) {
	await s.go(page, "#/devices");
	const box = page.getByRole("searchbox");
	await box.fill("device.disk.");
	await page.getByRole("option", { name: /device\.disk\.free/ }).waitFor();
	await s.show(page, "search");
	await box.pressSequentially("fr");
	await box.press("Enter");
	assert((await box.inputValue()) === "device.disk.free", `completed to ${await box.inputValue()}`);
	await box.fill("device.disk.frei > 0");
	await page.locator(".search-error").getByText("frei").waitFor();
	assert((await page.getByText("No results").count()) === 0, "a faulty search is said to find nothing");

	await box.fill('device.disk.free > 0 && device.customer == "Bakery"');
	await listed(page, "kiosk-1 kiosk-2");
	await page.reload();
	await listed(page, "kiosk-1 kiosk-2");
	await button(page, "Save search").click();
	await page.getByRole("dialog").getByLabel("Name").fill("bakery-tills");
	await sign(page);
	await button(page, "bakery-tills").waitFor();
	assert(JSON.parse(s.warren("devices", "bakery-tills", "--json")).length === 2, "the command line has another list");

	const alerting = page.getByRole("switch", { name: "Alert for each match" });
	const savedAlert = () => JSON.parse(s.warren("searches", "--json")).find((search) => search.name === "bakery-tills").alert;
	await alerting.check();
	await visible(page, "Each device that matches bakery-tills raises an alert");
	assert(savedAlert() === "warning", `the switch has saved the alert "${savedAlert()}"`);
	await s.show(page, "search-alert");
	await alerting.uncheck();
	await visible(page, "bakery-tills no longer raises alerts");
	assert(savedAlert() === "", "the alert is still on");

	// Only the inventory knows the distribution.
	await box.fill("debian kiosk-3");
	await listed(page, "kiosk-3");
	await button(page, "bakery-tills").click();
	await page.getByRole("link", { name: "Create report" }).click();
	await visible(page, "2 devices: kiosk-1, kiosk-2");
	await page.getByLabel("Format").selectOption("csv");
	await s.show(page, "reports");
	const [file] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
	const report = readFileSync(await file.path(), "utf8");
	assert(file.suggestedFilename().endsWith(".csv") && report.includes("kiosk-2") && !report.includes("kiosk-3"), `the report is ${report}`);
}

async function alerts(s, page) {
	await s.go(page, "#/alerts");
	const row = page.getByRole("listitem").filter({ hasText: certificate });
	await row.waitFor();
	await visible(page, nobody);
	await s.show(page, "alerts");
	await button(row, "Acknowledge").click();
	await row.getByText("Acknowledged by desk").waitFor();
	await button(row, "Silence").click();
	await page.getByLabel("Reason").fill("renewal ordered");
	await page.keyboard.press("Enter");
	await row.getByText("Silenced by desk until").waitFor();

	await button(page, "Plan maintenance").click();
	await page.getByLabel("Devices").fill("site:Ulm");
	await visible(page, "1 device: kiosk-2");
	await s.show(page, "maintenance");
	await sign(page);
	for (const entry of ["Maintenance: site:Ulm", "Silenced:", "Acknowledged:"]) {
		const item = page.getByRole("listitem").filter({ hasText: entry });
		await button(item, "End now").click();
		await item.waitFor({ state: "detached" });
	}
	await visible(page, "Nothing is silenced");
	await tab(page, "Rules");
	await card(page, "Default rules").getByText("alert: MachineDown").waitFor();
	await s.axe(page, "rules");
}

async function receivers(s, page) {
	let status = 200;
	const server = createServer((_, answer) => answer.writeHead(status, { connection: "close" }).end());
	await once(server.listen(0, "127.0.0.1"), "listening");
	s.endings.push(() => server.close());
	const address = `127.0.0.1:${server.address().port}`;
	const text = JSON.stringify({
		smtp: { server: address, from: "warren@example.com", tls: "none" }, // no mail is due while the story lasts
		receivers: [
			{ name: "helpdesk", webhook: `http://${address}/` },
			{ name: "office", mail: ["office@example.com"] },
		],
		routes: [{ to: ["helpdesk"] }],
	});
	s.warren("alerts", "notify", "apply", s.file(text));
	await s.go(page, "#/alerts/receivers");
	const row = page.getByRole("listitem").filter({ hasText: "helpdesk" });
	await button(row, "Send test").click();
	await visible(page, "Test notification delivered to helpdesk");
	status = 500;
	await button(row, "Send test").click();
	await row.filter({ hasText: /failing.*500/ }).waitFor();
	await s.show(page, "receivers");
	await tab(page, "Firing");
	await visible(page, certificate);
	await page.getByText(nobody).waitFor({ state: "detached" });

	await s.go(page, "#/reports");
	await button(page, "Send on a schedule").click();
	await page.getByRole("dialog").getByLabel("Receiver", { exact: true }).selectOption("office");
	await sign(page);
	await card(page, "Scheduled reports").getByText("Every Monday, 07:00").waitFor();
	await button(page, "Delete: health").click();
	await button(page, "Delete").click();
	await visible(page, "No scheduled reports");
}

async function switchedOff(s, page) {
	s.warren("demo", "stop", "kiosk-1", "--dir", s.mesh.dir);
	try {
		await s.go(page, "#/devices/kiosk-1");
		await page.getByText("kiosk-1 is offline").waitFor(patient);
		await page.reload();
		await visible(page, "You see what it last reported");
		await visible(page, certificate);
		await visible(page, "no fresh reading");
		await s.show(page, "device-offline", drawn);
		await tab(page, "Charts");
		await visible(page, "kiosk-1 is offline. Lines end at the last reading.");
		// Well within the two minutes for which PromQL repeats a reading.
		await until("the line ends before the chart does", async () => {
			const plot = card(page, "Memory").locator(".u-over");
			await plot.hover({ position: { x: (await plot.boundingBox()).width - 2, y: 40 } });
			return (await card(page, "Memory").locator(".chart-legend .num").innerText()) === "–";
		});
		await s.picture(page, "device-charts-offline");
		const german = await s.enter({ locale: "de-DE" });
		await s.go(german, "#/compare/kiosk-1/kiosk-2");
		await visible(german, "kiosk-1 ist offline. Die Linien enden");
		await visible(german, "seit weniger als einer Stunde");
		await s.go(german, "#/alerts");
		await visible(german, "kein aktueller Messwert");
		await visible(german, "Noch wird niemand über Alarme benachrichtigt");
		await german.close();

		// All machines of the demo share a processor, so ask for every rank: the first five are chance.
		const asked = page.waitForRequest((r) => r.postData()?.includes("bottomk"));
		await s.go(page, "#/overview");
		const averages = (await asked).postData().match(/max by \(node\) \(avg_over_time\S+( unless [^=]+== 0)?/g);
		assert(averages !== null, "the overview ranks by something else");
		for (const average of new Set(averages)) {
			const ranks = (name) => JSON.parse(s.warren("query", `warren_up{device="${name}"} and on (node) (${average})`, "--json")).result.length > 0;
			await until(`${average} ranks only what is on`, () => ranks("kiosk-2") && !ranks("kiosk-1"));
		}
		await s.go(page, "#/devices/kiosk-1/live");
		await visible(page, "The live view starts when it is back");
	} finally {
		s.warren("demo", "start", "kiosk-1", "--dir", s.mesh.dir);
	}
	await page.locator(".grid-row").first().waitFor(patient);
}

export const fleet = {
	async fleet(s) {
		s.warren("device", "set", "kiosk-1", "--site", "Bremen", "--customer", "Bakery", "--yes");
		s.warren("device", "set", "kiosk-2", "--site", "Ulm", "--customer", "Bakery", "--yes");
		const page = await s.enter();
		page.setDefaultTimeout(60_000);
		for (const part of [overview, device, charts, alerts, search, switchedOff, receivers]) {
			await part(s, page);
		}
	},
};
