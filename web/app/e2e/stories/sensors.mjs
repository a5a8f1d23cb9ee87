// Sensors on Debian's mosquitto, beside the demo's own: a few dozen that are set, updated
// and lost, and then 10,000. The sensors are simulated; nothing else is.
import { join } from "node:path";
import { flags, simulatedSensors } from "../broker.mjs";
import { hostile } from "../fake.mjs";
import { assert, finding, until, visible } from "../story.mjs";
import { onlyEnglish } from "../words.mjs";
import { look } from "./german.mjs";

export const button = (within, name) => within.getByRole("button", { name, exact: true });
export const card = (page, name) => page.getByRole("region", { name, exact: true });
export const dialog = (page) => page.getByRole("dialog");
export const row = (page, text) => page.getByRole("row").filter({ hasText: text });
export const tile = (page, what, big) => page.locator(".tile").filter({ hasText: what }).locator(".big").getByText(big);
export const field = (page, label) => dialog(page).getByLabel(label, { exact: true });

export const sourceOf = (s, name) => JSON.parse(s.warren("sources", "--json")).find((source) => source.name === name);
export const removedAtEnd = (s, name) => s.endings.push(() => sourceOf(s, name) && s.warren("sources", "remove", name, "--yes"));

/** Signs what the preview shows for so many devices, and comes to the job's page. */
export async function sign(page, count) {
	await dialog(page).getByRole("heading", { name: new RegExp(`^Runs on ${count} devices?$`) }).waitFor();
	await dialog(page).getByRole("button", { name: /^Sign/ }).click();
	await page.waitForURL(/#\/jobs\//);
}

/** A job for more than ten devices needs the demo's other admin. */
function approve(s, page) {
	const job = page.url().split("/").at(-1);
	s.warrenIn(join(s.mesh.dir, "hq-1"), "job", "approve", job, "--yes");
	return job;
}

/** Sensors with an old version keep reporting, since an update goes out after a message, but only so many obey. It gives the names of the others. */
function obeyOnly(s, sensors, old, count) {
	const deaf = [];
	sensors.obeys = (name) => count-- > 0 || void deaf.push(name);
	const timer = setInterval(() => count >= 0 && sensors.states.forEach((one, name) => old.includes(one.firmware) && sensors.report(name)), 1000);
	s.endings.push(() => clearInterval(timer));
	return deaf;
}

export const done = (page) => page.locator(".page-head .badge").getByText("done").waitFor();

/** Looks at these pages in German, each once its selector is there. */
export async function inGerman(s, pages) {
	const english = await onlyEnglish();
	const page = await s.enter({ locale: "de-DE" });
	for (const [where, ready] of Object.entries(pages)) {
		await s.go(page, `#/${where}`);
		await page.locator(ready).first().waitFor();
		await until(`${where} is there`, async () => (await page.locator(".skeleton").count()) === 0);
		await look(s, page, english, where.replaceAll(/\W/g, "-").slice(0, 40));
	}
	await page.close();
}

/** A message before the poller has subscribed is lost, so they report until all are known. */
async function heard(s, name, sensors) {
	await until(`${name} is online`, () => sourceOf(s, name).state === "online");
	let sent = 0;
	await until(`${name} has all sensors`, () => {
		if (Date.now() > sent + 15_000) {
			sent = Date.now();
			sensors.reportAll();
		}
		return sourceOf(s, name).states.online === sensors.states.size;
	});
}

async function demo(s, page) {
	await s.go(page, "#/devices");
	await row(page, "s00001.simulated").getByText("online").waitFor();
	await page.getByRole("link", { name: "s00001.simulated" }).click();
	await card(page, "Values").getByText("temperature").waitFor();
	await card(page, "Device").getByText("Simulated thermometer").waitFor();
}

async function add(s, page, sensors) {
	await s.go(page, "#/sources?add");
	await field(page, "Kind").selectOption("mqtt");
	await dialog(page).getByText("More options").click();
	for (const [label, value] of Object.entries({ Broker: sensors.target, Name: "plant", Site: "Paris", Topics: flags[1], "Topic for updates": flags[3], "Message for updates": flags[5] })) {
		await field(page, label).fill(value);
	}
	await dialog(page).getByText("More options").click();
	await field(page, "Interval").selectOption({ label: "Every 10 s" });
	await s.show(page, "source-form-mqtt");
	await button(dialog(page), "Sign and save").click();
	await dialog(page).waitFor({ state: "detached" });
	await heard(s, "plant", sensors);
	await row(page, "plant").getByRole("link", { name: "40 online" }).waitFor();
	await s.show(page, "sources-many");
	await row(page, "plant").getByRole("link", { name: "40 sensors" }).click();
	await row(page, "t00004.plant").filter({ hasText: /online.*roof.*Simulated TH-2.*1\.3\.0.*79\s%/ }).waitFor();
}

async function settings(s, page, sensors) {
	await button(page, "Area").click();
	await page.getByLabel("Select roof").check();
	await visible(page, "8 selected");
	await button(page, "Change settings").click();
	await field(page, "Setting").fill("interval");
	await field(page, "Value").fill("60");
	await button(page, "Review").click();
	await sign(page, 8);
	await done(page);
	await until("the roof has the setting", () => [...sensors.states.values()].every((one) => one.interval === (one.area === "roof" ? 60 : 30)));

	await s.go(page, "#/devices?class=sensor&source=plant");
	await page.getByLabel("Select t00001.plant").check();
	await page.getByLabel("Select t00002.plant").check();
	await button(page, "Set area").click();
	await field(page, "Area").fill("attic");
	await button(page, "Review").click();
	await sign(page, 2);
	await s.go(page, "#/devices?class=sensor&source=plant&by=area");
	await page.getByRole("link", { name: "attic" }).click();
	await row(page, "t00002.plant").waitFor();
	await until("the group leads to its own sensors only", async () => (await page.locator(".grid-row").count()) === 2);
}

async function drift(s, page, sensors) {
	await page.keyboard.press("Control+k");
	await page.getByRole("combobox").fill("t00004.pl");
	await page.getByRole("option", { name: "t00004.plant Sensor, online" }).click();
	await tile(page, "Battery", "79 %").waitFor();
	await card(page, "Values").getByRole("listitem").filter({ hasText: /temperature.*21\.25/ }).waitFor();
	await until("it drifts", async () => {
		sensors.report("t00004", { interval: 30 });
		return (await row(page, /interval\s*60\s*30\s*drift/).count()) === 1;
	});
	await page.locator(".plot").first().waitFor();
	await s.show(page, "sensor");
	await button(page, "Correct drift").click();
	await sign(page, 1);
	await page.goBack();
	await row(page, /interval\s*60\s*60$/).waitFor();
	sensors.report("t00004", { model: hostile[2] });
	await card(page, "Device").getByText(hostile[2]).waitFor();
}

async function limit(s, page, sensors) {
	await s.go(page, "#/alerts/thresholds");
	await button(page.getByRole("listitem").filter({ hasText: "Sensor value above a limit" }), "Adjust").click();
	await field(page, "Device").fill("t00004.plant");
	await field(page, "Name of the value").fill("warmth");
	await field(page, "Threshold").fill("8");
	await visible(page, 't00004.plant reports no value named "warmth"');
	await field(page, "Name of the value").fill("temperature");
	await visible(page, "not adjusted → 8");
	await s.show(page, "sensor-limit");
	await button(dialog(page), "Sign and save").click();
	await dialog(page).waitFor({ state: "detached" });
	sensors.report("t00004");
	await s.go(page, "#/alerts");
	await visible(page, "temperature of t00004.plant is 21.25, above its limit");
	s.warren("alerts", "thresholds", "unset", "SensorHigh:temperature", "--on", "t00004.plant");
}

async function update(s, page, sensors) {
	const deaf = obeyOnly(s, sensors, ["1.3.0", "1.4.2"], 39);
	await s.go(page, "#/devices?class=sensor&q=plant");
	await button(page, "Select all 40").click();
	await button(page, "Update firmware").click();
	await field(page, "Version").fill("1.5.0");
	await field(page, "Canary").fill("2");
	await s.show(page, "sensors-update");
	await button(page, "Review").click();
	await sign(page, 40);
	await card(page, "Firmware versions").getByRole("img", { name: "1.5.0: 0, 1.3.0: 10, 1.4.2: 30" }).waitFor();
	const job = approve(s, page);
	await card(page, "Firmware versions").getByRole("img", { name: /^1\.5\.0: 39, [\d.]+: 1$/ }).waitFor();
	await s.show(page, "rollout-few");
	await inGerman(s, { [`jobs/${job}`]: ".squares", "devices?class=sensor": ".grid-row", "devices?class=sensor&by=firmware": ".meter", "devices/t00009.plant": ".levels", sources: ".source-counts" });
	sensors.report(deaf[0], { firmware: "1.5.0" });
	await done(page);
	await card(page, "Firmware versions").getByRole("img", { name: /^1\.5\.0: 40$/ }).waitFor();
}

async function down(s, page, sensors) {
	sensors.child.kill("SIGTERM");
	await s.go(page, "#/overview");
	await finding(page, /plant is (down|offline)/);
	await page.locator(".pulse").getByRole("link", { name: /sensors.*40 unknown/ }).waitFor();
	await s.go(page, "#/devices/t00004.plant");
	await visible(page, "The status of this device is unknown");
	await s.show(page, "sensor-unknown");
	await s.go(page, "#/alerts");
	await page.getByRole("listitem").filter({ hasText: "Source plant is down" }).getByRole("link", { name: "plant", exact: true }).click();
	await page.waitForURL(/#\/sources\?q=plant/);
	await row(page, "plant").getByRole("link", { name: "40 unknown" }).waitFor();
}

/** How long until something is there. */
async function timed(s, what, act, there) {
	const began = Date.now();
	await act();
	await there.waitFor();
	s.measure(what, `${Date.now() - began} ms`);
}

export const sensors = {
	async sensors(s) {
		removedAtEnd(s, "plant");
		const simulated = await simulatedSensors(s, 40);
		const page = await s.enter();
		for (const part of [demo, add, settings, drift, limit, update, down]) {
			await part(s, page, simulated);
		}
	},

	async thousands(s) {
		removedAtEnd(s, "works");
		const simulated = await simulatedSensors(s, 10_000);
		s.warren("sources", "add", "mqtt", "works", simulated.target, "--site", "Paris", ...flags);
		await heard(s, "works", simulated);
		const page = await s.enter();
		let largest = 0;
		page.on("response", async (r) => {
			if (/Service\/(Search|List|Get|Map)$/.test(r.url())) {
				largest = Math.max(largest, (await r.body().catch(() => "")).length);
			}
		});
		await page.locator(".pulse").getByRole("link", { name: /^100\d\d of 100\d\d sensors/ }).waitFor();
		await s.show(page, "overview-sensors");
		await s.go(page, "#/sites/paris");
		await page.getByRole("link", { name: /^100\d\d devices$/ }).waitFor();

		await timed(s, "list", () => s.go(page, "#/devices"), page.getByRole("link", { name: /^100\d\d sensors, in a list of their own/ }));
		await row(page, "hq-1").waitFor();
		assert((await row(page, ".works").count()) === 0, "sensors bury the servers");
		await s.show(page, "devices-sensors-apart");
		await timed(s, "search", () => page.getByRole("searchbox").fill("t09876"), row(page, "t09876.works"));
		await page.getByRole("searchbox").fill("");
		await timed(s, "sensors", () => page.getByRole("button", { name: /^Sensors 100\d\d/ }).click(), row(page, "t00001.works"));
		await s.go(page, "#/devices?class=sensor&source=works");
		await visible(page, "1–200 of 10000");
		await timed(s, "next page", () => button(page, "Next page").click(), row(page, "t00201.works"));
		await s.show(page, "sensors");
		await timed(s, "groups", () => button(page, "Firmware").click(), row(page, /1\.3\.0\s*2500/));
		await page.getByLabel("Select 1.3.0").check();
		await s.show(page, "sensors-groups");

		await button(page, "Update firmware").click();
		await field(page, "Version").fill("1.5.0");
		await timed(s, "preview of 2,500", () => button(page, "Review").click(), dialog(page).getByText("Runs on 2500 devices"));
		await sign(page, 2500);
		const job = approve(s, page);
		// The last ring stays open, so that the picture has all three versions.
		obeyOnly(s, simulated, ["1.3.0"], 1500);
		s.endings.unshift(() => s.warren("job", "cancel", job, "--yes"));
		await timed(s, "1,500 updates", () => {}, card(page, "Firmware versions").getByRole("img", { name: "1.5.0: 1500, 1.3.0: 1000, 1.4.2: 7500" }));
		await visible(page, "Below are 500 of 2500 results");
		await page.locator(".progress").getByText("1500 of 2500").waitFor();
		await s.show(page, "rollout");
		s.measure("largest answer", `${largest >> 10} KiB`);
		assert(largest < 300_000, `a page has fetched ${largest} bytes at once`);
		await button(page, "Show all results").click();
		await page.getByRole("tab", { name: "By device" }).click();
		await timed(s, "filter of results", () => page.getByRole("searchbox").fill("t00400"), row(page, /t00400\.works\s*(done|running)/));
	},
};
