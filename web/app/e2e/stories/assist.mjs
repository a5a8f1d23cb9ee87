// Quick support between two Chromiums, in meshes of their own. The guest shares a real X display.
import { throws } from "node:assert";
import { randomBytes } from "node:crypto";
import { readFileSync, truncateSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { android, browserFor, button, enrol, json, loadsAtMost, pageIn, publishedMesh, selfSigned, share } from "../outside.mjs";
import { display, on, terminalOn } from "../screen.mjs";
import { assert, until, visible } from "../story.mjs";

const markup = "<img src=x onerror=alert(1)>";
const bothSay = ({ guest, technician }, text) => Promise.all([visible(guest, text), visible(technician, text)]);
const statistics = (page, type) => page.evaluate(async (wanted) => [...(await window.connection.getStats()).values()].filter((one) => one.type === wanted), type);

/** Paints the corner of the guest's display, and waits for that colour in the technician's picture. */
async function seesColour(s, { x, technician }, colour) {
	on(s, x, "xterm", ["-bg", colour, "-geometry", "30x10-0-0", "-e", "sleep", "600"]);
	const corner = (video) => {
		const canvas = new OffscreenCanvas(1, 1).getContext("2d");
		canvas.drawImage(video, 20 - video.videoWidth, 20 - video.videoHeight);
		return [...canvas.getImageData(0, 0, 1, 1).data].slice(0, 3);
	};
	const channel = ["red", "green", "blue"].indexOf(colour);
	await until(`the technician sees ${colour}`, async () => (await technician.locator("video").evaluate(corner)).every((value, i) => value > 128 === (i === channel)));
}

/** Opens both pages of a new link. */
async function meet(s, state, { namespace, relayOnly } = {}) {
	const x = await display(s, "1920x1080");
	const room = json(s, state, "assist");
	const technician = await pageIn(s, await browserFor(s, state), room.technician_link, { relayOnly });
	const guest = await pageIn(s, await browserFor(s, state, { display: x, namespace }), room.link, { relayOnly, screen: { width: 1920, height: 1080 } });
	await visible(technician, "The link is waiting");
	return { x, guest, technician };
}

async function typeTheWords(s, guest, link) {
	await s.show(guest, "assist-words");
	await guest.getByLabel("four words").fill("these words are wrong");
	await button(guest, "Continue").click();
	await visible(guest, "No link has these words");
	await guest.getByLabel("four words").fill(` ${link.split("#")[1].replaceAll("-", ", ").toUpperCase()}.`);
	await button(guest, "Continue").click();
	await visible(guest, "anna of northwind-it offers to help you");
	await loadsAtMost(s, guest, 60);
	await s.show(guest, "assist-guest");
}

/** The system's refusal is a fake, since X11 has no such permission. */
async function refuseOnce(guest) {
	await guest.evaluate(() => {
		navigator.mediaDevices.getDisplayMedia = () => {
			delete navigator.mediaDevices.getDisplayMedia;
			return Promise.reject(new DOMException("Permission denied by system", "NotAllowedError"));
		};
	});
	await button(guest, "Share my screen").click();
	await visible(guest, "Screen Recording");
}

async function pointAndChat({ guest, technician }) {
	const { width, height } = await technician.locator("video").boundingBox();
	await technician.locator("video").hover({ position: { x: width / 4, y: height / 2 } });
	await until("the ring is where the technician points", async () => {
		const ring = await guest.locator(".ring").boundingBox();
		const video = await guest.locator("video").boundingBox();
		return Math.hypot(ring.x + 16 - video.x - video.width / 4, ring.y + 16 - video.y - video.height / 2) < 3;
	});
	await button(guest, "Keep on top").click();
	await until("the ring floats", () => guest.evaluate(() => window.documentPictureInPicture.window.document.querySelector(".ring").offsetWidth === 32));
	await guest.evaluate(() => window.documentPictureInPicture.window.close());
	await guest.locator("video").waitFor();

	await guest.getByLabel("Message").fill(`Look: ${markup}`);
	await button(guest, "Send").click();
	await visible(technician, `Look: ${markup}`);
	await technician.getByLabel("Message").fill("Please open the printer's settings.");
	await button(technician, "Send").click();
	await visible(guest, "Please open the printer's settings.");
}

async function sendFile(from, to, name, buffer) {
	await from.locator("[type=file]").setInputFiles({ name, buffer, mimeType: "text/html" });
	await visible(to, name.replace("\u202e", ""));
	assert((await statistics(to, "data-channel")).every((channel) => channel.bytesReceived < 10_000), "the file travels before it is accepted");
	const download = to.waitForEvent("download");
	await button(to, "Accept and save").click();
	assert(readFileSync(await (await download).path()).equals(buffer), `${name} has changed on its way`);
}

async function exchangeFiles(s, { guest, technician }) {
	// A guest's own script sends without consent, and offers more than the limit.
	await guest.evaluate(() => {
		const { files, messages } = window.connection;
		for (const nonsense of ["null", "[", '{"chat":{}}', new Uint8Array(9)]) {
			messages.send(nonsense);
		}
		files.send(JSON.stringify({ step: "offer", name: "huge", size: 1e12 }));
		files.send(JSON.stringify({ step: "offer", name: "pushed", size: 4 }));
		files.send(new Uint8Array(4));
	});
	await visible(technician, "File: pushed");
	await button(technician, "Decline").click();
	await sendFile(technician, guest, "empty.txt", Buffer.alloc(0));
	await sendFile(guest, technician, `${markup}\u202egpj.html`, randomBytes(5_000_001));
	assert((await technician.locator("img").count()) === 0, "a guest's text has become markup");
	const large = s.file("");
	truncateSync(large, 100_000_001);
	await guest.locator("[type=file]").setInputFiles(large);
	await visible(guest, "the limit is 100 MB");
}

async function inviteTheGuest(s, anna, desk, guest) {
	await button(desk, "Invite as a private machine").click();
	await button(desk, "Show the invite").click();
	const link = (await guest.locator("code").innerText()).split("'")[1];
	s.warrenIn(s.folder(), "join", link, "--yes", "--no-wait", "--name", "home-pc");
	s.warrenIn(anna.state, "approve", "home-pc", "--yes");
	await until("it is a private machine", () => json(s, anna.state, "device", "home-pc").ownership === "byod");
}

async function assist(s) {
	const { anna, url } = await publishedMesh(s);
	const ticket = json(s, anna.state, "tickets", "open", "The printer is gone").id;
	const browser = await browserFor(s, anna.state);
	const desk = await pageIn(s, browser, `${s.warrenIn(anna.state, "console", "--no-open")}&to=/desk/${ticket}`);
	await desk.getByRole("link", { name: "Quick support for this ticket" }).click();
	const opened = desk.context().waitForEvent("page");
	await button(desk, "Make a link").click();
	const technician = await opened;
	await visible(technician, "The link is waiting");
	await s.show(technician, "assist-waiting");
	const [{ link }] = json(s, anna.state, "assist", "list");

	const preview = await pageIn(s, browser, link.replace("#", "?utm_source=mail#"), { locale: "de-DE" });
	await button(preview, "Bildschirm freigeben").waitFor();
	await s.show(preview, "assist-guest-german");
	const x = await display(s, "1920x1080");
	const guest = await pageIn(s, await browserFor(s, anna.state, { display: x }), url);
	const pages = { x, guest, technician };
	await typeTheWords(s, guest, link);
	await refuseOnce(guest);
	assert(json(s, anna.state, "sessions")[0].detail === "the link waits", "a preview or a refusal has spent the link");
	await guest.getByLabel("Your name").fill(markup);
	s.measure("first picture", `${await share(guest, technician)} ms`);
	await bothSay(pages, "Connected directly");
	await seesColour(s, pages, "red");
	await visible(technician, `Quick support for ${markup}`);
	await preview.reload();
	await visible(preview, "schon benutzt");

	await pointAndChat(pages);
	await exchangeFiles(s, pages);
	await s.show(technician, "assist-technician");
	await guest.evaluate(() => sessionStorage.clear()); // as a new tab has it
	await guest.reload();
	await visible(technician, "The guest is sharing no picture");
	await share(guest, technician);
	await technician.reload();
	await seesColour(s, pages, "blue");
	await inviteTheGuest(s, anna, desk, guest);
	await s.show(guest, "assist-sharing");

	const track = await guest.evaluateHandle(() => window.connection.getSenders()[0].track);
	await button(guest, "Stop").click();
	await visible(technician, "The guest has ended the session");
	assert((await track.evaluate((one) => one.readyState)) === "ended", "the screen is still captured");
	await until("the audit log has the end", () => s.warrenIn(anna.state, "audit", "--json").includes("the guest ended it"));
	assert(json(s, anna.state, "tickets", "show", ticket).timeline.some((event) => event.text === "assist"), "the ticket lacks the session");

	const unused = json(s, anna.state, "assist");
	await visible(desk, unused.link);
	await s.show(desk, "assist-console");
	s.warrenIn(anna.state, "sessions", "kill", unused.id);
	await guest.goto(unused.link);
	await visible(guest, "The technician has ended the session");
}

/** The network falls silent, the ingress restarts, and the technician's node dies. */
async function assistOutages(s) {
	const { hq, anna } = await publishedMesh(s);
	const pages = await meet(s, anna.state, { relayOnly: true });
	s.measure("first picture", `${await share(pages.guest, pages.technician)} ms`);
	await bothSay(pages, "Connected through the relay");
	const fingerprints = async (page) => (await statistics(page, "certificate")).map((one) => one.fingerprint);
	assert(new Set([...(await fingerprints(pages.guest)), ...(await fingerprints(pages.technician))]).size === 2, "DTLS does not end in the two browsers");

	const waiting = await pages.technician.context().newPage();
	await waiting.goto(json(s, anna.state, "assist").technician_link);
	await visible(waiting, "The link is waiting");
	hq.process.kill("SIGSTOP");
	await bothSay(pages, "cannot be reached").finally(() => hq.process.kill("SIGKILL"));
	await until("hq has ended", () => hq.process.signalCode);
	await button(waiting, "Stop").click();
	await hq.up();
	await until("the node hears of that Stop", () => json(s, anna.state, "sessions").length === 1);
	await seesColour(s, pages, "green");
	await bothSay(pages, "Connected through the relay");

	anna.process.kill("SIGKILL");
	await bothSay(pages, "cannot be reached");
	await bothSay(pages, "could not be reached for a minute");
	assert((await pages.guest.evaluate(() => window.connection.connectionState)) === "closed", "the guest's page has not hung up");
}

/** Opens a link on Chromium's emulation of a phone. */
async function onPhone(s, browser, link, model) {
	const page = await pageIn(s, browser, "about:blank", android);
	const userAgentMetadata = { platform: "Android", platformVersion: "15.0.0", architecture: "", model, mobile: true };
	await (await page.context().newCDPSession(page)).send("Emulation.setUserAgentOverride", { userAgent: android.userAgent, userAgentMetadata });
	await page.goto(link);
	await visible(page, `${model}, Android 15, Chrome 150`);
	return page;
}

async function phones(s) {
	const { hq, anna } = await publishedMesh(s);
	const warren = (...args) => json(s, anna.state, ...args);
	await enrol(s, hq, "edge", ["--role", "gateway", "--site", "office"]);
	await until("the client is added", () => warren("gateway", "clients", "add", "zofias-phone", "--endpoint", "127.0.0.1"));
	warren("register", "set", "people", "name=Zofia Nowak");
	const browser = await browserFor(s, anna.state);
	const room = warren("assist");
	const technician = await pageIn(s, browser, room.technician_link);
	const guest = await onPhone(s, browser, room.link, "Pixel 8");
	await s.show(guest, "assist-phone");
	await share(guest, technician);
	assert(warren("assist", "list")[0].device === null, "the device is reported without consent");
	await button(guest, "Send these details").click();
	await visible(technician, "has sent the details");
	await button(technician, "Stop").click();
	await visible(guest, "The technician has ended the session");

	const desk = await s.enter({}, anna.state);
	await s.go(desk, "#/assist");
	await button(desk, "Save in the register").click();
	for (const [label, name] of [["Holder", "Zofia Nowak"], ["The same device as", "zofias-phone"]]) {
		await desk.getByRole("combobox", { name: label }).fill(name);
		await desk.getByRole("option", { name: new RegExp(`^${name}`) }).click();
	}
	await s.show(desk, "assist-save");
	await button(desk, "Save").click();
	await desk.getByRole("link", { name: "Its row in the register" }).click();
	for (const text of ["Last contact", "Reported by its browser", "Pixel 8, Android 15", "Zofia Nowak"]) {
		await visible(desk, text);
	}
	await s.show(desk, "assist-row");

	// A tablet reports without its camera, and without the technician's page.
	const second = warren("assist");
	const tablet = await onPhone(s, browser, second.link, "=SM-X710");
	await tablet.getByLabel("Kind of device").selectOption("Tablet");
	await button(tablet, "Send these details").click();
	await visible(tablet, "The details were sent");
	throws(() => warren("assist", "save", second.id, "--row", "edge"), /is monitored/);
	warren("assist", "save", second.id, "--holder", "Zofia Nowak");
	throws(() => warren("assist", "save", second.id), /in the register already/);
	const rows = warren("register", "list", "components").map((row) => row.fields).filter((row) => ["phone", "tablet"].includes(row.kind));
	assert(rows.length === 2 && rows.every((row) => row.holder === "Zofia Nowak" && row.reported), JSON.stringify(rows));
	assert(!/SM-X710|zofias-phone/.test(s.warrenIn(anna.state, "posture")), "a phone is judged for its posture");
}

export const quickSupport = { assist, assistOutages, phones };

/** test/lab has made the technician t1, her ingress c1, and the namespace "guest". */
function meetInLab(s) {
	s.warren("console", "publish", "--via", "c1", "--cert", selfSigned(s, "t1.help.example"));
	return meet(s, s.mesh.state, { namespace: "guest" });
}

async function sharesInLab(s, path, barMs = Infinity) {
	const pages = await meetInLab(s);
	const ms = await share(pages.guest, pages.technician);
	s.measure("first picture", `${ms} ms`);
	assert(ms <= barMs, `the first picture takes ${ms} ms`);
	await bothSay(pages, path);
	await seesColour(s, pages, "red");
	return pages;
}

export const quickSupportInLab = {
	assistDirect: (s) => sharesInLab(s, "Connected directly", 2000),
	assistRelayed: (s) => sharesInLab(s, "Connected through the relay", 4000),
	async assistSlow(s) {
		const { x, guest, technician } = await sharesInLab(s, "Connected");
		terminalOn(s, x, "while sleep 0.1; do head -c 3000 /dev/urandom | base64 -w 180; done", "180x50+0+0");
		for (let second = 0; second < 20; second++) {
			await sleep(1000);
			const [sent] = await statistics(guest, "outbound-rtp");
			const [received] = await statistics(technician, "inbound-rtp");
			assert(sent.frameHeight === 1080 && received.frameHeight === 1080, `the picture has shrunk to ${sent.frameHeight} lines`);
		}
		const [{ targetBitrate }] = await statistics(guest, "outbound-rtp");
		assert(targetBitrate < 1e6, `the link is not slow: ${targetBitrate} bit/s`);
	},
	async assistBlocked(s) {
		const { guest, technician } = await meetInLab(s);
		await button(guest, "Share my screen").click();
		await visible(guest, "this browser cannot reach the relay");
		await visible(technician, "the other browser cannot reach the relay");
	},
};
