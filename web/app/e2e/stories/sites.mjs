// The demo's branch office, with a real sshd and VNC server in its loopback LAN.
import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fakeSites, hostile } from "../fake.mjs";
import { bytesOf, joined, opened, place } from "../screen.mjs";
import { assert, navigate, rows, until, visible } from "../story.mjs";
import { onlyEnglish } from "../words.mjs";
import { opensRdp } from "../rdp.mjs";
import { look } from "./german.mjs";

const nas = "127.0.11.5";
const password = randomUUID().slice(0, 8);

const button = (within, name) => within.getByRole("button", { name, exact: true });
const row = (page, text) => page.getByRole("row").filter({ hasText: text });
const lane = (page, gateway) => page.locator(".site-map li").filter({ hasText: gateway });
const demo = (s, ...args) => s.warren("demo", ...args, "--dir", s.mesh.dir);

function output(program, args, input) {
	const r = spawnSync(program, args, { input });
	assert(r.status === 0, `${program} ended with ${r.status}: ${r.stderr ?? r.error}`);
	return r.stdout;
}

async function fill(page, fields) {
	for (const [label, value] of Object.entries(fields)) {
		await page.getByRole("dialog").getByLabel(label, { exact: true }).fill(String(value));
	}
}

/** Presses a dialog's buttons in turn, and waits until it has closed. */
async function finish(page, ...names) {
	for (const name of names) {
		await button(page.getByRole("dialog"), name).click();
	}
	await page.getByRole("dialog").waitFor({ state: "detached" });
}

const sign = (page) => finish(page, "Review", "Sign and save");

async function vncServer(s, port) {
	const dir = s.folder();
	mkdirSync(dir);
	writeFileSync(`${dir}/passwd`, output("tigervncpasswd", ["-f"], password));
	let n = 700 + Math.floor(Math.random() * 200);
	while (existsSync(`/tmp/.X11-unix/X${n}`)) {
		n++;
	}
	s.run("Xtigervnc", [`:${n}`, ...`-geometry 800x600 -nolisten tcp -interface ${nas} -rfbport ${port} -SecurityTypes VncAuth -PasswordFile`.split(" "), `${dir}/passwd`]);
	await until("the VNC server", () => existsSync(`/tmp/.X11-unix/X${n}`));
	return { name: `:${n}`, dir };
}

/** An sshd whose account exists in its own mount namespace alone. Gives its key's fingerprint. */
function sshServer(s, port) {
	const key = s.folder();
	output("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", key]);
	const hash = String(output("openssl", ["passwd", "-6", "-stdin"], password)).trim();
	const accounts = s.file(`sshd:*:65533:65534::/run/sshd:/bin/false\nstorage:${hash}:65534:65534::/:/bin/sh\n`);
	const config = s.file(`ListenAddress ${nas}:${port}\nHostKey ${key}\nPidFile none\n`);
	const script = 'mount --bind "$0" /etc/passwd && mount -t tmpfs none /run && mount -t tmpfs none /var/log && mkdir /run/sshd && exec /usr/sbin/sshd -D -f "$1"';
	s.run("unshare", ["--mount", "sh", "-c", script, accounts, config]);
	return String(output("ssh-keygen", ["-lf", key])).split(" ")[1];
}

async function printer(s, page) {
	await navigate(page, "Devices", "Sites");
	await row(page, "Paris").getByText("reachable", { exact: true }).waitFor();
	await s.show(page, "sites");
	await s.go(page, "#/devices/hq-3");
	await page.locator(".page-head").getByRole("link", { name: "Paris" }).click();
	await lane(page, "hq-3").getByText("serving").waitFor();
	await button(row(page, "printer"), "Web page").click();
	const [tab] = await Promise.all([page.context().waitForEvent("page"), button(page, "Open").click()]);
	await visible(tab, "Printer in Paris");
	await tab.close();
	await finish(page, "Close");
	await s.go(page, "#/sessions");
	await button(row(page, "while the web page is in use"), "End").click();
	await finish(page, "End");
	await page.goBack();
}

async function hosts(s, page) {
	await button(page, "Add route").click();
	await fill(page, { Subnet: "0.0.0.0/0" });
	await button(page, "Review").click();
	await page.getByRole("dialog").getByRole("alert").waitFor();
	await fill(page, { Subnet: "127.0.11.0/24", "Name in the policy": "servers" });
	await sign(page);

	const port = await s.freePort();
	await button(page, "Adopt host").click();
	await fill(page, { Name: "nas", "Address in the LAN": nas, Tags: "storage", "MAC address": "02:00:00:00:00:05", "SSH port": port, "VNC port": port + 1 });
	await s.show(page, "site-adopt");
	await sign(page);
	await row(page, nas).getByText("no access").waitFor();
	await s.show(page, "site-no-grant");

	// The line that the page offers is all it takes.
	const grant = await page.getByRole("region", { name: "Routes" }).locator(".command code").innerText();
	s.warren("policy", "apply", s.file(s.warren("policy", "show").replace('"grants": [', `"grants": [${grant},`)), "--yes");
	const typed = await bytesOf(s, await vncServer(s, port + 1));
	await button(row(page, nas), "Wake").click();
	await visible(page, "Wake-on-LAN packet sent to nas");

	// A VNC host can show no notice, so its screen needs a grant that says so.
	await button(row(page, nas), "Desktop").click();
	await visible(page, "a Mac or VNC host cannot show the notice");
	const unnoticed = '{"src": ["role:admin"], "dst": ["nas"], "verbs": ["view", "control"], "notice": "optional"}';
	s.warren("policy", "apply", s.file(s.warren("policy", "show").replace('"grants": [', `"grants": [${unnoticed},`)), "--yes");
	await until("the gateway asks for the password", async () => {
		await page.reload();
		await page.getByLabel("VNC password").or(page.getByText("cannot show the notice")).first().waitFor();
		return page.getByLabel("VNC password").isVisible();
	});
	await page.getByLabel("VNC password").fill("wrong");
	await page.keyboard.press("Enter");
	await visible(page, "The host rejected this password");
	await s.show(page, "host-password");
	await page.getByLabel("VNC password").fill(password);
	await page.keyboard.press("Enter");
	await opened(page);
	await page.locator(".desk-over").waitFor({ state: "detached" });
	const at = await place(page, 200, 200);
	await page.mouse.click(at.x, at.y);
	await page.keyboard.type("bonjour");
	await until("the keys arrive", () => typed.read() === "bonjour");
	await s.picture(page, "host-desktop");
	await page.getByTitle("Back to nas.paris").click();

	if (process.getuid() !== 0) {
		s.measure("SSH", "left out, as sshd needs root to check a password");
		return;
	}
	await opensRdp(s, page, row(page, nas), nas);
	const fingerprint = sshServer(s, port);
	await button(row(page, nas), "Terminal").click();
	for (const [prompt, answer] of [["User on", "storage"], [fingerprint, "yes"], ["Password of", password], ["$", "echo $USER-$((6*7)); exit"]]) {
		await until(`the terminal shows ${prompt}`, async () => (await rows(page).innerText()).includes(prompt));
		await page.locator(".xterm-helper-textarea").focus();
		await page.keyboard.type(`${answer}\n`);
	}
	await rows(page).getByText("storage-42").waitFor();
	await s.picture(page, "host-terminal");
}

async function client(s, page) {
	await button(page, "Search or run a command Ctrl K").click();
	await page.getByRole("combobox").fill(nas);
	await page.getByRole("option", { name: /^nas\.paris/ }).click();
	await button(page, "Add client").click();
	await fill(page, { Name: "annas-phone", Owner: "anna" });
	await button(page, "Sign and save").click();
	await visible(page, "shown only once");
	await page.keyboard.press("Escape");
	const path = `${s.folder()}.png`;
	await page.locator(".qr").screenshot({ path });
	const scanned = String(output("zbarimg", ["--raw", "--nodbus", "-q", path])).trim();
	const [file] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
	assert(scanned === readFileSync(await file.path(), "utf8").trim(), "the QR code and the file differ");
	const [, key] = /PrivateKey = (\S{44})/.exec(scanned);
	await visible(page, key);
	await s.show(page, "site-client");
	await finish(page, "Done");
	assert(!(await page.evaluate(() => JSON.stringify([document.body.innerHTML, sessionStorage, localStorage]))).includes(key), "the key is kept");

	await button(page, "Change when annas-phone expires").click();
	await finish(page, "Sign and save");
	await row(page, "annas-phone").getByText("in 29 days").waitFor();
	await s.go(page, "#/devices");
	await page.locator(".grid-row").filter({ hasText: "annas-phone" }).getByText("not connected").waitFor();
	await page.getByRole("link", { name: "annas-phone" }).click();
	await page.getByRole("tab", { name: "Details" }).click();
	await page.getByRole("link", { name: "hq-3" }).waitFor();
	assert((await page.locator("main").getByText(/^(Terminal|Desktop|offline)$/).count()) === 0, "a client is shown as a machine with warren");
	await s.show(page, "device-client");
	await page.locator(".page-head").getByRole("link", { name: "Paris" }).click();
}

async function rename(s, page) {
	const german = await s.enter({ locale: "de-DE" });
	await s.go(german, "#/sites/paris");
	await button(german, "Client hinzufügen").click();
	await button(page, "Rename").click();
	await fill(page, { Name: "Paris Nord" });
	await sign(page);
	await visible(page, "printer.paris-nord.demo.internal");
	await german.waitForURL(/#\/sites\/paris-nord$/);
	const english = await onlyEnglish();
	await look(s, german, english, "site-client");
	await finish(german, "Abbrechen");
	await look(s, german, english, "site");
	await german.close();
	await button(page, "Rename").click();
	await fill(page, { Name: "Paris" });
	await sign(page);
	await page.waitForURL(/#\/sites\/paris$/);
}

async function outages(s, page) {
	const second = await joined(s, "paris-gw", "", ["--role", "gateway", "--site", "Paris"]);
	await lane(page, "paris-gw").getByText("standby").waitFor();
	await page.reload(); // without the toasts
	await lane(page, "hq-3").getByText("serving").waitFor();
	await s.show(page, "site");
	demo(s, "stop", "controllers");
	try {
		await lane(page, "paris-gw").getByText("serving").waitFor();
		await visible(page, "hq-3 does not answer");
		await visible(page, "changes have to wait");
		assert(await button(page, "Add route").isDisabled(), "a change is offered without controllers");
		await row(page, "annas-phone").getByText("unknown").waitFor();
		await s.show(page, "site-outage");
		second.node.kill("SIGTERM");
		await page.locator(".page-head").getByText("offline").waitFor();
		assert(await button(row(page, nas), "Terminal").isDisabled(), "a terminal is offered without a gateway");
	} finally {
		demo(s, "start", "controllers");
	}
	await lane(page, "hq-3").getByText("serving").waitFor();
}

async function removals(s, page) {
	await button(page, "Turn on").click();
	await sign(page);
	await visible(page, "Machines with a grant on paris-exit");
	await button(page, "Turn off").click();
	await finish(page, "Turn off");
	await button(row(page, "annas-phone"), "Revoke").click();
	await fill(page, { Reason: "lost" });
	await finish(page, "Revoke");
	await visible(page, "No clients yet");
	for (const name of ["nas", "127.0.11.0/24"]) {
		await button(page, `Remove ${name}`).click();
		await visible(page, "This changes who has access");
		await s.picture(page, "site-remove");
		await finish(page, "Remove");
		await button(page, `Remove ${name}`).waitFor({ state: "detached" });
	}
	await s.go(page, "#/audit");
	await row(page, "site changed").getByText("Removed · Hosts: nas").waitFor();
	await s.picture(page, "site-audit");
}

async function denied(s) {
	const { state } = await joined(s, "remy", "", ["--role", "technician"], ["--console", `localhost:${await s.freePort()}`]);
	await until("remy's node runs", () => s.warrenIn(state, "console", "--no-open"));
	const page = await s.enter({}, state);
	await s.go(page, "#/sites/paris");
	await row(page, "printer").getByText("no access").waitFor();
	await visible(page, "No clients yet");
	assert((await page.locator("main").getByRole("button").count()) === 0, "somebody without rights is offered a button");
	await s.picture(page, "site-denied");
	s.warren("technicians", "grant", "remy", "--on", "printer", "--verb", "forward", "--yes");
	await button(page, "Web page").waitFor();
	const offered = await page.locator("main").getByRole("button").allInnerTexts();
	assert(offered.join() === "Web page,RDP", `the right to forward offers ${offered}`);
	await s.go(page, "#/overview");
	await visible(page, "You have access to 1 LAN host");
	await page.close();
}

async function noneAndMany(s) {
	const page = await s.enter();
	await s.go(page, "#/sites");
	await fakeSites(page, 0, 0);
	await visible(page, "No sites yet");
	await s.show(page, "sites-empty");
	await fakeSites(page, 300, 17);
	await page.getByRole("searchbox").fill("site-299");
	await page.getByRole("link", { name: "site-299" }).click();
	await visible(page, hostile[2]);
	await s.show(page, "site-hostile");
	await page.getByRole("searchbox").fill("host-16");
	await row(page, "host-16").waitFor();
	await s.go(page, "#/sites/nowhere");
	await visible(page, "Site not found");
}

export const sites = {
	async sites(s) {
		const policy = s.file(s.warren("policy", "show"));
		s.endings.push(() => s.warren("policy", "apply", policy, "--yes"));
		const page = await s.enter();
		for (const part of [printer, hosts, client, rename, outages, removals, denied, noneAndMany]) {
			await part(s, page);
		}
	},
};
