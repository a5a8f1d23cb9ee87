// Leaving a desktop safely, and coming back to it after a restart.
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ask, bytesOf, desk, display, joined, keys, on, opened, watched } from "../screen.mjs";
import { assert, until, visible } from "../story.mjs";

/** A fake of logind with one session, for gjs. The real one needs systemd. */
const fakeLogind = `
const { Gio, GLib } = imports.gi;
const path = "/org/freedesktop/login1/session/one";
function serve(name, at, members, object) {
	const served = Gio.DBusExportedObject.wrapJSObject('<node><interface name="org.freedesktop.login1.' + name + '">' + members + "</interface></node>", object);
	served.export(Gio.DBus.system, at);
	return served;
}
const manager = serve("Manager", "/org/freedesktop/login1", '<method name="GetSessionByPID"><arg type="u"/><arg type="o" direction="out"/></method>', { GetSessionByPID: () => path });
const session = serve("Session", path, '<method name="Lock"/><signal name="Lock"/><property name="LockedHint" type="b" access="read"/>', { LockedHint: false, Lock: () => session.emit_signal("Lock", null) });
Gio.DBus.system.own_name("org.freedesktop.login1", 0, () => GLib.file_set_contents(ARGV[0], ""), null);
new GLib.MainLoop(null, false).run();
`;

/** Starts a private system bus with the fake, and returns the environment that leads there. */
async function privateLogind(s, dir) {
	const env = { DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${dir}/bus` };
	const allowed = '<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/>';
	writeFileSync(join(dir, "bus.conf"), `<busconfig><listen>${env.DBUS_SYSTEM_BUS_ADDRESS}</listen><policy context="default">${allowed}</policy></busconfig>`);
	s.run("dbus-daemon", ["--nofork", `--config-file=${dir}/bus.conf`]);
	await until("the bus listens", () => existsSync(join(dir, "bus")));
	s.run("gjs", ["-c", fakeLogind, join(dir, "logind")], env);
	await until("the fake answers", () => existsSync(join(dir, "logind")));
	return env;
}

async function grantBlock(s, name) {
	const before = s.warren("policy", "show");
	const file = s.file(before.replace(/^\s*"grants": \[/m, `$&\n{"src": ["role:admin"], "dst": ["${name}"], "verbs": ["control"], "block": true},`));
	await until("the policy has block", () => s.warren("policy", "apply", file, "--yes") !== undefined);
	s.endings.unshift(() => s.warren("policy", "apply", s.file(before), "--yes"));
}

async function switchOn(page, item, confirmation) {
	await page.getByRole("button", { name: "Lock and block" }).click();
	await page.getByRole("menuitemcheckbox", { name: item }).click();
	await visible(page, confirmation);
}

/** Answers in place of the node when a job is signed, since the device is this very machine. */
async function fakeJobs(page) {
	const calls = [];
	const envelope = (flags, body) => Buffer.from([flags, 0, 0, 0, body.length, ...body]);
	const eventWithJob = Buffer.from("\n\x06\n\x04abcd");
	await page.route(/warren\.job\.v1\./, (route) => {
		const method = route.request().url().split("/").at(-1);
		calls.push(`${method} ${route.request().postData()}`);
		if (method === "Preview" || method === "List") {
			return route.continue();
		}
		return route.fulfill({ contentType: "application/connect+proto", body: Buffer.concat([envelope(0, eventWithJob), envelope(2, Buffer.from("{}"))]) });
	});
	return (method) => calls.some((call) => call.startsWith(method) && call.includes("reboot"));
}

export const unattended = {
	async safeguards(s) {
		// The input of the outer display is the inner one's own keyboard and mouse.
		const outer = await display(s, "1024x640");
		const x = { name: `${outer.name}0`, dir: outer.dir };
		on(s, outer, "Xephyr", [x.name, "-sw-cursor", "-screen", "1024x640", "-nolisten", "tcp", "-noreset"]);
		await until("the inner display", () => ask(x, "xdotool", "getmouselocation") !== "");
		const person = (...does) => ask(outer, "xdotool", ...does);
		const typed = await bytesOf(s, x);
		const reads = (text) => until(`the terminal has read ${text}`, () => typed.read() === text);

		const env = await privateLogind(s, x.dir);
		on(s, x, "xss-lock", ["--", "i3lock", "--nofork"], env);
		const name = "till-with-a-name-that-is-longer-than-most-43";
		const machine = await joined(s, name, x.name, [], [], env);
		await grantBlock(s, name);
		await until("the device has the policy", () => s.warrenIn(machine.state, "policy", "show").includes('"block"'));
		const page = await desk(s, name, x);
		await opened(page);
		person("mousemove", "200", "200", "key", "a");
		await reads("a");

		await switchOn(page, "Lock the screen", "Locks on leaving");
		await switchOn(page, "Block", "Input blocked");
		await s.show(page, "desktop-safeguards");
		await page.locator(".desk-canvas").click({ position: { x: 200, y: 200 } });
		const pointer = ask(x, "xdotool", "getmouselocation");
		person("mousemove", "333", "333", "key", "x");
		await keys(page);
		await page.keyboard.type("b");
		await reads("ab");
		assert(ask(x, "xdotool", "getmouselocation") === pointer, "the person has moved the pointer");

		machine.node.kill("SIGKILL");
		await once(machine.node, "exit");
		await page.getByText("Input blocked").waitFor({ state: "detached" });
		person("key", "c");
		await reads("abc");
		machine.up();
		await visible(page, "Locks on leaving");

		await switchOn(page, "Block", "Input blocked");
		person("key", "Escape");
		await visible(page, "has ended the block");
		await page.getByText("Input blocked").waitFor({ state: "detached" });
		person("key", "d");
		await reads("abcd");

		const isLocked = () => spawnSync("xdotool", ["search", "--onlyvisible", "--class", "i3lock"], { env: { ...process.env, DISPLAY: x.name } }).status === 0;
		assert(!isLocked(), "the screen is locked during the session");
		await page.close();
		await until("i3lock covers the screen", isLocked);
		await until("the audit log has both", () => ["are blocked", "ended the block", "told to lock"].every((text) => s.warren("audit").includes(text)));
	},

	async rebooted(s) {
		const x = await display(s);
		const machine = await watched(s, x, "till-44");
		const page = await desk(s, "till-44", x);
		await opened(page);

		const wasCalled = await fakeJobs(page);
		await page.getByRole("button", { name: "Restart" }).click();
		await visible(page, "waits up to ten minutes");
		assert(wasCalled("Preview"), "the fake does not see the page's calls, so signing would reboot this machine");
		await page.getByRole("button", { name: /^Sign/ }).click();
		await visible(page, "Restart ordered");
		assert(wasCalled("Run"), "no reboot was signed");

		for (const program of [machine.node, x.server]) {
			program.kill("SIGTERM");
			await once(program, "exit");
		}
		await visible(page, "The device is restarting");
		await s.show(page, "desktop-restarting");

		machine.up();
		await page.waitForTimeout(90_000); // longer than a missing display is waited for otherwise
		s.run("Xvfb", [x.name, "-screen", "0", "800x600x24", "-nolisten", "tcp", "-noreset"]);
		await opened(page);
		await page.getByText("Restart ordered").waitFor({ state: "detached" });
	},
};
