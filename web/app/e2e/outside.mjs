// A technician's public name, and browsers that reach it from outside the mesh.
import { execFileSync } from "node:child_process";
import { createHash, X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { assert, installed, openBrowser, phone, until } from "./story.mjs";

export const button = (within, name) => within.getByRole("button", { name, exact: true });
export const json = (s, state, ...args) => JSON.parse(s.warrenIn(state, ...args, "--json"));

export const android = {
	viewport: phone,
	isMobile: true,
	hasTouch: true,
	userAgent: "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/150.0.0.0 Mobile Safari/537.36",
};

/** Returns a file with a certificate and its key. */
export function selfSigned(s, name) {
	const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-"];
	return s.file(execFileSync("openssl", ["req", "-x509", ...key, "-days", "90", "-subj", `/CN=${name}`, "-addext", `subjectAltName=DNS:${name}`], { stdio: "pipe" }));
}

/** Starts a node. Its up starts it again on the same ports. */
export async function startNode(s, state, flags = [], env = {}) {
	const ports = ["--listen", `:${await s.freePort()}`, "--console", `127.0.0.1:${await s.freePort()}`, "--clients-port", `${await s.freePort()}`];
	const node = {
		state,
		async up() {
			node.process = s.run(s.bin, ["--state", state, "up", "--loopback", "--sample-seconds", "5", ...ports, ...flags], env);
			await until("the node is ready", () => json(s, state, "status").ready);
		},
	};
	await node.up();
	return node;
}

export function enrol(s, hq, name, flags, env) {
	const state = s.folder();
	s.warrenIn(state, "join", json(s, hq.state, "invite", ...flags).link, "--yes", "--no-wait", "--name", name, ...(flags.includes("technician") ? ["--person", name] : []));
	s.warrenIn(hq.state, "approve", name, "--yes");
	return startNode(s, state, [], env);
}

/** A mesh whose controller hq is the ingress of the admin anna. Her certificate is from pebble, and she has a CAA record. */
export async function publishedMesh(s) {
	const tlsPort = await s.freePort();
	const first = await s.freePort();
	const [acme, dns, zone] = [0, 1, 2].map((i) => `127.0.0.1:${first + i}`);
	const pair = selfSigned(s, "localhost");
	s.run("pebble-challtestsrv", [`-dns01=${dns}`, `-management=${zone}`, "-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv4=127.0.0.1", "-defaultIPv6="]);
	const config = s.file(JSON.stringify({ pebble: { listenAddress: acme, certificate: pair, privateKey: pair, tlsPort } }));
	s.run(installed("pebble", "pebble"), ["-config", config, "-dnsserver", dns], { PEBBLE_VA_NOSLEEP: "1" });

	const state = s.folder();
	s.warrenIn(state, "init", "--name", "northwind-it", "--node", "hq");
	const hq = await startNode(s, state, ["--listen-tls", `${tlsPort}`, "--ingress", "help.example"]);
	await until("hq leads", () => json(s, state, "status").leader === "hq");
	const anna = await enrol(s, hq, "anna", ["--role", "technician", "--admin"], { SSL_CERT_FILE: pair });
	const publish = ["console", "publish", "--via", "hq", "--acme", `https://localhost:${first}/dir`, "--resolver", dns];
	await until("anna has a certificate", () => json(s, anna.state, ...publish).certificate === "valid");
	const { name, url, records } = json(s, anna.state, "console", "publish");
	await fetch(`http://${zone}/add-caa`, { method: "POST", body: JSON.stringify({ host: name, policies: [{ tag: "issue", value: records[0].value.split('"')[1] }] }) });
	return { hq, anna, url };
}

/**
 * A Chromium that finds the public name of a node, and trusts its certificate. On a display it
 * shares that real screen without asking. Its camera is Chromium's fake one.
 */
export async function browserFor(s, state, { display, namespace } = {}) {
	const { name, records } = json(s, state, "console", "publish");
	const key = new X509Certificate(readFileSync(join(state, "public-name.pem"))).publicKey.export({ type: "spki", format: "der" });
	const args = [
		`--host-resolver-rules=MAP ${name}* ${records[1].value}`,
		`--ignore-certificate-errors-spki-list=${createHash("sha256").update(key).digest("base64")}`,
		"--no-proxy-server",
		"--allow-loopback-in-peer-connection",
		display ? "--auto-select-desktop-capture-source=Entire screen" : "--use-fake-device-for-media-stream",
	];
	let program;
	if (namespace !== undefined) {
		program = s.folder();
		writeFileSync(program, `#!/bin/sh\nexec ip netns exec ${namespace} ${installed("chromium", "chromium")} "$@"\n`, { mode: 0o700 });
	}
	const browser = await openBrowser(display, args, program);
	s.browsers.push(browser);
	return browser;
}

/** Lets a story reach the page's newest connection and its channels, and can forbid direct paths. */
function watchWebRTC(iceTransportPolicy) {
	window.RTCPeerConnection = class extends RTCPeerConnection {
		constructor(config) {
			super({ ...config, iceTransportPolicy });
			window.connection = this;
		}

		createDataChannel(label, options) {
			this[label] = super.createDataChannel(label, options);
			return this[label];
		}
	};
}

/** A page in a new profile. With the camera's permission, Chromium announces no address by multicast. */
export async function pageIn(s, browser, url, { relayOnly, asSafari16, ...options } = {}) {
	const context = await s.context({ permissions: ["camera"], ...options }, browser);
	await context.addInitScript(watchWebRTC, relayOnly ? "relay" : "all");
	if (asSafari16) {
		await context.addInitScript(() => {
			delete AbortSignal.any;
			delete Document.prototype.adoptedStyleSheets;
		});
	}
	const page = await context.newPage();
	await page.goto(url);
	return page;
}

/** Gives a page Chromium's virtual authenticator, with a screen lock. */
export async function addAuthenticator(page) {
	const devtools = await page.context().newCDPSession(page);
	await devtools.send("WebAuthn.enable");
	const options = { protocol: "ctap2", transport: "internal", hasResidentKey: true, hasUserVerification: true, isUserVerified: true };
	const { authenticatorId } = await devtools.send("WebAuthn.addVirtualAuthenticator", { options });
	return { devtools, authenticatorId };
}

/** Checks the bytes that a page has loaded, with their headers. */
export async function loadsAtMost(s, page, kB) {
	const bytes = await page.evaluate(() => performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0));
	s.measure("first load", `${Math.round(bytes / 1000)} kB`);
	assert(bytes > 5000 && bytes <= kB * 1000, `the page loads ${bytes} bytes`);
}

/** Presses the guest's button, and returns the milliseconds until the technician's page has a new picture. */
export async function share(guest, technician) {
	await technician.locator("video").evaluate((video) => {
		window.firstPicture = undefined;
		video.requestVideoFrameCallback(() => {
			window.firstPicture = Date.now();
		});
	});
	await guest.evaluate(() =>
		addEventListener("pointerup", () => {
			window.pressed = Date.now();
		}),
	);
	await guest.getByRole("button", { name: /^Share my/ }).click();
	await until("the first picture", () => technician.evaluate(() => window.firstPicture));
	await technician.locator("video").waitFor();
	return (await technician.evaluate(() => window.firstPicture)) - (await guest.evaluate(() => window.pressed));
}
