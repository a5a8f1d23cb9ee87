// Devices without an agent, in the loopback LAN of the demo's branch office. The
// printer and the UPS are recordings, which WARREN_DEVICE_DATA names; the two switches
// are invented. Only the 5,000 ports, the map of 200 and the empty page are faked.
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { inventedSwitch, ipmiSim, snmpd, snmpsim } from "../counterparts.mjs";
import { hostile, moreOnMap, morePorts, noSources } from "../fake.mjs";
import { joined } from "../screen.mjs";
import { assert, finding, navigate, phone, until, visible } from "../story.mjs";
import { onlyEnglish } from "../words.mjs";
import { look } from "./german.mjs";

const markup = hostile[2];
const recordings = process.env.WARREN_DEVICE_DATA;

const button = (within, name) => within.getByRole("button", { name, exact: true });
const card = (page, name) => page.getByRole("region", { name, exact: true });
const dialog = (page) => page.getByRole("dialog");
const row = (page, text) => page.getByRole("row").filter({ hasText: text });
const tile = (page, what, big) => page.locator(".tile").filter({ hasText: what }).locator(".big").getByText(big);
const add = (s, ...args) => s.warren("sources", "add", ...args, "--site", "Paris", "--every", "10s");
const absent = async (locator, what) => assert((await locator.count()) === 0, what);

async function fill(page, fields) {
	for (const [label, value] of Object.entries(fields)) {
		await dialog(page).getByLabel(label, { exact: true }).fill(String(value));
	}
}

async function finish(page, name) {
	await button(dialog(page), name).click();
	await dialog(page).waitFor({ state: "detached" });
}

/** Starts what is polled, and adds all but the agent that the form is for. */
async function setUp(s) {
	const had = new Set(JSON.parse(s.warren("sources", "--json")).map((source) => source.name));
	s.endings.push(() => JSON.parse(s.warren("sources", "--json")).forEach(({ name }) => had.has(name) || s.warren("sources", "remove", name, "--yes")));
	const [bridge, accessPoint, station] = [0x20, 0x10, 0x01];
	const switches = {
		"core-switch": inventedSwitch({ unit: 1, name: "core-switch", ports: 48, neighbours: { 2: [7, "nas", "eth0", station], 12: [8, "wifi-hall", "eth0", accessPoint], 48: [2, "floor-switch", "Gi0/8", bridge] } }),
		"floor-switch": inventedSwitch({ unit: 2, name: "floor-switch", ports: 8, neighbours: { 1: [9, "phone-anna", "LAN", station], 2: [10, "wifi-office", "eth0", accessPoint], 8: [1, "core-switch", "Gi0/48", bridge] } }),
	};
	const recorded = Object.entries(recordings ? { laser: "printer-brother-hl-l8260cdw", ups: "ups-eaton-93e", nas: "nas-wd" } : {});
	const files = Object.fromEntries(recorded.map(([name, file]) => [name, join(recordings, "snmp", `${file}.snmprec`)]));
	const sim = await snmpsim(s, "127.0.10.2", switches, files);
	for (const name of Object.keys({ ...switches, ...files })) {
		add(s, "snmp", name, sim.target, "--secret-file", s.file(name), "--tag", name in switches ? "network" : "office");
	}
	const bmc = await ipmiSim(s, "127.0.10.40", "labpass");
	add(s, "ipmi", "rack-1", bmc.target, "--username", "lab", "--secret-file", s.file("labpass"));
	return { bmc, agent: await snmpd(s, "127.0.10.30", "lab", markup), syslog: await s.freePort() };
}

async function empty(s) {
	const page = await s.enter();
	await noSources(page);
	await s.go(page, "#/sources");
	await visible(page, "No sources yet");
	await s.show(page, "sources-empty");
	await page.close();
}

async function form(s, page, { agent, syslog }) {
	await navigate(page, "Devices", "Sources");
	await button(page, "Add source").click();
	await fill(page, { Target: agent.target, Name: "office", Site: "Paris", Secret: "wrong" });
	await dialog(page).getByText("More options").click();
	await fill(page, { "Time limit": "5s", "Syslog port": syslog });
	await dialog(page).getByText("More options").click();
	await dialog(page).getByLabel("Interval").selectOption({ label: "Every 10 s" });
	await button(dialog(page), "Test").click();
	await dialog(page).getByRole("alert").filter({ hasText: /from hq-3 failed.*community/ }).waitFor();
	await s.axe(page, "a failed test");
	await fill(page, { Secret: "lab" });
	await absent(dialog(page).getByRole("alert"), "a test's result outlasts the form that it was of");
	await button(dialog(page), "Test").press("Enter");
	await visible(page, "The test from hq-3 passed");
	assert(!s.warren("sources").includes("office "), "a test has saved the source");
	await s.show(page, "source-form");
	await finish(page, "Sign and save");
	await row(page, agent.target).filter({ hasText: /online.*hq-3/ }).waitFor();

	// An edit keeps the secret.
	await button(page, "Edit office").click();
	await fill(page, { Customer: "Bakery" });
	await finish(page, "Sign and save");
	await button(page, "Test office").click();
	await visible(page, "The test from hq-3 passed");
	await page.keyboard.press("Escape");
	await until("all are online", async () => /^\d+ online$/.test(await page.locator(".page-head p").innerText()));
	await page.reload(); // without the toasts
	await s.show(page, "sources", () => row(page, agent.target).waitFor());
	await page.getByRole("tab", { name: "SNMP profiles" }).click();
	await row(page, "built in").first().waitFor();
	await s.axe(page, "profiles");
}

async function list(s, page) {
	await s.go(page, "#/devices");
	await page.locator(".grid-row").filter({ hasText: /core-switch.*Switch.*online/ }).waitFor();
	await s.show(page, "devices-agentless", (p) => p.locator(".grid-row").first().waitFor());
	await page.getByLabel("Select core-switch").check();
	await visible(page, "1 selected");
	await page.getByLabel("Select hq-1").check();
	await visible(page, "Actions and edits leave out 1 device without an agent");
	await button(page, "Edit").click();
	await dialog(page).getByRole("heading", { name: "Edit hq-1" }).waitFor();
	await finish(page, "Cancel");
	await page.getByLabel("Select hq-1").uncheck();
	await absent(page.locator(".chosen").getByRole("button", { name: /Actions|Edit/ }), "a member's actions are offered for a switch");
	await page.getByLabel("Select hq-1").check();
	await button(page, "Compare").click();
	await card(page, "Availability").getByRole("listitem").filter({ hasText: /core-switch\s*100\s%/ }).waitFor();
}

async function ports(s, page) {
	await page.keyboard.press("Control+k");
	await page.getByRole("combobox").fill("core-sw");
	await page.getByRole("option", { name: "core-switch Switch, online" }).click();
	await tile(page, "Ports up", "30 of 48").waitFor();
	await absent(page.locator("main").getByText(/^(Terminal|Files|Desktop|Actions|Revoke)$/), "a switch is shown as a machine with warren");
	await button(page, "Gi0/7, up, with errors").waitFor();
	await row(page, "nas eth0").filter({ hasText: /1\sGbit\/s.*Mbit\/s/ }).waitFor();
	await s.show(page, "switch");
	await button(page, "Gi0/1, up").focus();
	for (const key of ["ArrowRight", "ArrowRight", "ArrowDown", "Enter"]) {
		await page.keyboard.press(key);
	}
	await card(page, "Port Gi0/6").waitFor();
	await card(page, "Traffic").getByRole("listitem").filter({ hasText: /Received\s*[\d.]+\sMbit\/s/ }).waitFor();
	await s.show(page, "switch-port");

	const big = await s.enter();
	await morePorts(big, 5000);
	await s.go(big, "#/devices/core-switch");
	await visible(big, "of 5048 ports. The table has all of them");
	const began = Date.now();
	await big.getByRole("searchbox").fill("outlet-4999");
	await row(big, "Et105/8").waitFor();
	s.measure("filter of 5,000 ports", `${Date.now() - began} ms`);
	await big.getByRole("searchbox").fill("onerror");
	await visible(big, markup);
	await big.close();
}

async function recorded(s, page) {
	if (!recordings) {
		s.measure("the printer, the UPS and the NAS", "left out, as WARREN_DEVICE_DATA is not set");
		return;
	}
	await s.go(page, "#/devices/laser");
	await tile(page, "Pages printed", "42,976").waitFor();
	const supplies = card(page, "Supplies").getByRole("listitem");
	await supplies.filter({ hasText: /Belt.*56\s%/ }).locator(".meter").waitFor();
	const toners = supplies.filter({ hasText: /Toner Cartridge.*some left, no percentage given/ });
	assert((await toners.count()) === 4, "the toners do not say that they have no percentage");
	await absent(toners.locator(".meter"), "a toner without a percentage has a bar");
	await s.show(page, "printer");
	await s.go(page, "#/devices/ups");
	for (const [what, big] of Object.entries({ "Running on": "mains", Battery: "100 %", "Time left": "18 h", "Output load": "21 %" })) {
		await tile(page, what, big).waitFor();
	}
	await s.show(page, "ups");
	await s.go(page, "#/devices/nas");
	await card(page, "Volumes").getByRole("listitem").filter({ hasText: /HD_a2.*72\s%/ }).first().waitFor();
	await s.show(page, "storage");
}

async function server(s, page, { bmc }) {
	await s.go(page, "#/devices/rack-1");
	await tile(page, "Power state", /^on$/).waitFor();
	await s.show(page, "server");
	for (const [action, warning, power, state] of [["Power off", "cuts the power at once", "0", /^off$/], ["Power on", "switches the server on", "1", /^on$/]]) {
		await button(page, "Power").click();
		await page.getByRole("menuitem", { name: action }).click();
		await visible(page, warning);
		await s.picture(page, "server-power");
		await dialog(page).getByRole("button", { name: /^Sign/ }).click();
		await page.waitForURL(/#\/jobs\//);
		await until(action, () => bmc.power() === power);
		await page.goBack();
		await tile(page, "Power state", state).waitFor();
	}
	await card(page, "Recent jobs").getByText("Power off: rack-1").waitFor();
}

async function site(s, page) {
	await s.go(page, "#/sites/paris");
	const map = card(page, "Map");
	const top = async (name) => (await map.locator(".topology .topology-device").filter({ hasText: name }).boundingBox()).y;
	assert((await top("core-switch")) < (await top("floor-switch")) && (await top("floor-switch")) < (await top("phone-anna")), "a switch is not above what hangs on it");
	await s.show(page, "site-map", () => map.scrollIntoViewIfNeeded());
	await map.getByText("Links as a list").click();
	await map.getByRole("listitem").filter({ hasText: "core-switch (Gi0/48)" }).filter({ hasText: "floor-switch (Gi0/8)" }).waitFor();

	const many = await s.enter();
	await moreOnMap(many, 200);
	await s.go(many, "#/sites/paris");
	await card(many, "Map").getByRole("link", { name: markup }).waitFor();
	await s.show(many, "site-map-200", () => many.getByRole("link", { name: /^device-0/ }).evaluate((e) => e.scrollIntoView()));
	await many.setViewportSize(phone);
	await until("the map fits a phone", () => card(many, "Map").locator(".scroll-x").evaluate((e) => e.scrollWidth <= e.clientWidth));
	await many.close();
}

async function discovery(s, page) {
	// On loopback a sweep finds only what listens.
	for (const n of [3, 4, 5]) {
		const server = createServer((_, answer) => answer.writeHead(200, { connection: "close" }).end());
		await once(server.listen(8080, `127.0.10.${n}`), "listening");
		s.endings.push(() => server.close());
	}
	await s.go(page, "#/sites/paris");
	const found = card(page, "Discovered in the LAN");
	const polled = (address) => row(found, "polled").filter({ has: page.getByText(address, { exact: true }) });
	await button(found, "Sweep now").click();
	await found.getByRole("progressbar").waitFor();
	await button(found, "Adopt 127.0.10.3").click();
	await fill(page, { Name: "camera" });
	await s.show(page, "site-adopt-found");
	await finish(page, "Sign and save");
	await polled("127.0.10.3").getByRole("link", { name: "camera" }).waitFor();
	await s.show(page, "site-discovered", () => found.scrollIntoViewIfNeeded());
	if ((await button(found, "Adopt all 2").count()) === 1) {
		await button(found, "Adopt all 2").click();
		await dialog(page).getByText("127.0.10.5").waitFor();
		await finish(page, "Sign and save");
		await polled("127.0.10.5").waitFor();
	} else {
		s.measure("adopting all", "left out, as a server of this computer answers at every loopback address");
	}
	for (const label of ["Every 24 hours", "Only on request"]) {
		await button(found, "Schedule").click();
		await dialog(page).getByRole("combobox").selectOption({ label });
		await finish(page, "Sign and save");
		await found.getByText("Every 24 hours").waitFor({ state: label === "Only on request" ? "detached" : "visible" });
	}
}

async function services(s, page) {
	await s.go(page, "#/sites/paris");
	await card(page, "Hosts").getByRole("link", { name: "printer", exact: true }).click();
	await card(page, "Sources at the address of printer.paris").getByRole("link", { name: "printer-page" }).click();
	await card(page, "Response time by phase").getByText("Connecting").waitFor();
	await tile(page, "Polls answered", "%").waitFor();
	await s.show(page, "service");
	await s.go(page, "#/devices/printer-certificate");
	await tile(page, "Certificate valid for", /^\d\d days$/).waitFor();
}

async function german(s) {
	const english = await onlyEnglish();
	const page = await s.enter({ locale: "de-DE" });
	const pages = { sources: "table", "sources?add": ".dialog form", "devices/core-switch": ".socket", "devices/rack-1": ".tile", "devices/printer-page": ".levels", "devices/printer-page/charts": ".plot", "sites/paris": ".topology" };
	for (const [where, ready] of Object.entries({ ...pages, ...(recordings && { "devices/laser": ".levels", "devices/ups": ".tile" }) })) {
		await s.go(page, `#/${where}`);
		await page.locator(ready).first().waitFor();
		await until(`${where} is there`, async () => (await page.locator(".skeleton").count()) === 0);
		await look(s, page, english, where.replaceAll(/[/?]/g, "-"));
	}
	await page.close();
}

async function events(s, page, { syslog }) {
	await s.go(page, "#/devices/office");
	await card(page, "Device").getByText(markup).waitFor();
	// A poller knows the sender by its address.
	const send = `require("dgram").createSocket("udp4").bind(0, "127.0.10.30", function () { this.send(process.argv[1], ${syslog}, "127.0.0.1", () => this.close()); })`;
	for (const line of [`<11>fand: fan stopped ${markup}`, "<14>cron: backup done"]) {
		spawnSync(process.execPath, ["-e", send, line]);
	}
	await page.getByRole("tab", { name: "Events" }).click();
	await visible(page, "backup done");
	await s.show(page, "events");
	await page.getByRole("searchbox").fill("FAN error");
	await page.getByRole("listitem").filter({ hasText: /^error.*fan stopped/ }).getByText(markup).waitFor();
	await page.getByText("backup done").waitFor({ state: "detached" });
}

async function offline(s, page, { agent }) {
	agent.child.kill("SIGTERM");
	await s.go(page, "#/overview");
	await finding(page, "office is offline");
	await s.picture(page, "overview-agentless");
	await s.go(page, "#/alerts");
	const alert = page.getByRole("listitem").filter({ hasText: "office is offline" });
	await button(alert, "Silence").click();
	await finish(page, "Silence");
	await alert.getByText("Silenced by").waitFor();
	await alert.getByRole("link", { name: "office", exact: true }).click();
	await page.getByRole("alert").filter({ hasText: /This device is offline.*timeout|This device is offline.*refused/ }).waitFor();
	await visible(page, "Old readings");
	await page.locator(".outdated .tile").filter({ hasText: /Memory\s*[\d.]+\s%/ }).waitFor();
	await s.show(page, "agentless-offline");
	await s.go(page, "#/sources");
	await button(page, "Remove office").click();
	await finish(page, "Remove");
	await row(page, agent.target).waitFor({ state: "detached" });
}

async function lacking(s, page) {
	const rules = "groups:\n  - name: own\n    rules:\n      - alert: MachineDown\n        expr: warren_up == 0\n";
	s.endings.push(() => s.warren("alerts", "rules", "reset", "--yes"));
	s.warren("alerts", "rules", "apply", s.file(rules), "--yes");
	await page.reload();
	await s.go(page, "#/alerts");
	await visible(page, /lacks newer default rules that would watch your devices: SourceDown, DeviceDown.*UplinkDown/);
	await s.show(page, "alerts-lacking");
}

async function technician(s) {
	const { state } = await joined(s, "noor", "", ["--role", "technician"], ["--console", `localhost:${await s.freePort()}`]);
	await until("noor's node runs", () => s.warrenIn(state, "console", "--no-open"));
	const page = await s.enter({}, state);
	await s.go(page, "#/sources");
	await visible(page, "You cannot see any source");
	await absent(page.locator("main").getByRole("button"), "somebody without rights is offered a button");
	const grant = '{"src": ["noor"], "dst": ["rack-1", "floor-switch"], "verbs": ["view"]},';
	s.warren("policy", "apply", s.file(s.warren("policy", "show").replace('"grants": [', `"grants": [${grant}`)), "--yes");
	await button(page, "Test floor-switch").click();
	await visible(page, "The test from hq-3 passed");
	await page.keyboard.press("Escape");
	assert((await page.locator("main").getByRole("button").count()) === 2, "more is offered than a test of the two sources that were granted");
	await page.getByRole("link", { name: "rack-1" }).click();
	await tile(page, "Power state", /^on$/).waitFor();
	await absent(page.locator("main").getByRole("button", { name: /Power|Edit/ }), "somebody who may only look is offered to act");
	await s.go(page, "#/devices/core-switch");
	await visible(page, "Device not found");
	await page.close();
}

async function outage(s, page) {
	await s.go(page, "#/sources");
	await row(page, "core-switch").getByText("online").waitFor();
	s.warren("demo", "stop", "controllers", "--dir", s.mesh.dir);
	try {
		await row(page, "core-switch").getByText("unknown").waitFor();
		await visible(page, "Last updated");
		await until("changes wait for the controllers", () => button(page, "Add source").isDisabled());
		await s.show(page, "sources-outage");
		await s.go(page, "#/devices");
		await page.locator(".grid-row").filter({ hasText: "core-switch" }).getByText("unknown").waitFor();
		await visible(page, "No controller answers, so devices without an agent");
		await page.getByRole("link", { name: "core-switch" }).click();
		await visible(page, "The status of this device is unknown");
		await s.show(page, "agentless-outage");
	} finally {
		s.warren("demo", "start", "controllers", "--dir", s.mesh.dir);
	}
	await page.locator("h1").getByRole("img", { name: "online" }).waitFor();
}

export const agentless = {
	async agentless(s) {
		const policy = s.file(s.warren("policy", "show"));
		s.endings.push(() => s.warren("policy", "apply", policy, "--yes"));
		const counterparts = await setUp(s);
		const page = await s.enter();
		for (const part of [empty, form, list, ports, recorded, server, site, discovery, services, german, events, offline, lacking, technician, outage]) {
			await part(s, page, counterparts);
		}
	},
};
