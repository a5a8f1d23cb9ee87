// Desktops on Wayland: Debian's sway and GNOME Shell, without a screen.
import { spawn, spawnSync } from "node:child_process";
import { chmodSync, chownSync, existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { display, joined, keys, opened } from "../screen.mjs";
import { assert, patience, until, visible } from "../story.mjs";

const nobody = 65_534;

/** A user's runtime folder, and programs that run in it. sway refuses root, so they are then nobody's. */
export function login(s, env) {
	const dir = mkdtempSync(join(tmpdir(), "warren-e2e-wayland-"));
	s.folders.push(dir);
	const user = process.getuid() === 0 ? { uid: nobody, gid: nobody } : {};
	if (user.uid !== undefined) {
		chownSync(dir, nobody, nobody);
		mkdirSync("/tmp/.X11-unix", { recursive: true });
		chownSync("/tmp/.X11-unix", 0, 0);
		chmodSync("/tmp/.X11-unix", 0o1777);
	}
	const options = { ...user, cwd: dir, env: { PATH: "/usr/bin:/bin", LANG: "C.UTF-8", HOME: dir, XDG_RUNTIME_DIR: dir, ...env(dir) } };
	return {
		dir,
		start: (program, ...args) => s.children.push(spawn(program, args, { ...options, stdio: "ignore" })),
		run: (program, ...args) => spawnSync(program, args, { ...options, timeout: 10_000, maxBuffer: 16 << 20 }),
		has: (file) => until(`${file} exists`, () => existsSync(join(dir, file))),
	};
}

async function makeNoticeOptional(s, name, device) {
	const before = s.warren("policy", "show");
	const grant = `{"src": ["role:admin"], "dst": ["${name}"], "verbs": ["view", "control"], "notice": "optional"},`;
	const file = s.file(before.replace(/^\s*"grants": \[/m, `$&\n${grant}`));
	await until("the policy is applied", () => s.warren("policy", "apply", file, "--yes") !== undefined);
	s.endings.unshift(() => s.warren("policy", "apply", s.file(before), "--yes"));
	await until("the device has the policy", () => s.warrenIn(device.state, "policy", "show").includes(grant));
}

/** Opens the desktop of a new machine whose node was started on a compositor, without naming a display. */
export async function shown(s, name, socket, { xwayland = true } = {}) {
	const device = await joined(s, name, "", [], [], { WAYLAND_DISPLAY: socket });
	await until("the device is there", () => JSON.parse(s.warren("ping", name, "--json")).ok, 60_000);
	if (!xwayland) {
		await makeNoticeOptional(s, name, device);
	}
	const page = await (await s.context()).newPage();
	page.setDefaultTimeout(patience);
	await page.goto(s.warren("desktop", name, "--no-open"));
	return page;
}

/** The page's picture, with three bytes for each pixel. */
async function pictureOf(page) {
	const encoded = await page.evaluate(() => {
		const canvas = document.querySelector(".desk-canvas");
		const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
		let text = "";
		for (let i = 0; i < data.length; i += 4) {
			text += String.fromCharCode(data[i], data[i + 1], data[i + 2]);
		}
		return btoa(text);
	});
	return Buffer.from(encoded, "base64");
}

/** A fake of the display manager, for gjs. GNOME Shell has no lock screen unless GDM tells its version. */
const fakeGDM = `
const { Gio, GLib } = imports.gi;
const description = '<node><interface name="org.gnome.DisplayManager.Manager"><property name="Version" type="s" access="read"/></interface></node>';
const manager = Gio.DBusExportedObject.wrapJSObject(description, { Version: "43.0" });
manager.export(Gio.DBus.system, "/org/gnome/DisplayManager/Manager");
Gio.DBus.system.own_name("org.gnome.DisplayManager", 0, () => GLib.file_set_contents("gdm-ready", ""), null);
new GLib.MainLoop(null, false).run();
`;

/** Starts GNOME Shell with its services. shell evaluates JavaScript in it. */
export async function startGnome(s, flags, env) {
	const user = login(s, (dir) => ({
		...env,
		DBUS_SESSION_BUS_ADDRESS: `unix:path=${dir}/bus`,
		DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${dir}/bus`,
		GSETTINGS_BACKEND: "memory",
		LIBGL_ALWAYS_SOFTWARE: "1",
	}));
	// The bus starts no services, and WirePlumber's Bluetooth part would need logind.
	const allowed = '<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/>';
	writeFileSync(join(user.dir, "bus.conf"), `<busconfig><listen>unix:path=${user.dir}/bus</listen><policy context="default">${allowed}</policy></busconfig>`);
	user.run("sh", "-c", "mkdir -p .config/wireplumber/bluetooth.lua.d && touch .config/wireplumber/bluetooth.lua.d/90-enable-all.lua");
	user.start("dbus-daemon", "--nofork", "--config-file=bus.conf");
	await user.has("bus");
	user.start("pipewire");
	await user.has("pipewire-0");
	user.start("wireplumber");
	user.start("gjs", "-c", fakeGDM);
	await user.has("gdm-ready");
	user.start("gnome-shell", ...flags, "--wayland", "--no-x11", "--unsafe-mode");
	const shell = (script) => user.run("gdbus", "call", "-e", "-d", "org.gnome.Shell", "-o", "/org/gnome/Shell", "-m", "org.gnome.Shell.Eval", script).stdout.toString();
	await until("the shell has started", () => shell("Main.layoutManager._startingUp").includes("(true, 'false')"), 60_000);
	shell("Main.welcomeDialog?.close()");
	return { user, shell };
}

export const wayland = {
	async sway(s) {
		const user = login(s, () => ({ WLR_BACKENDS: "headless", WLR_RENDERER: "pixman", WLR_LIBINPUT_NO_DEVICES: "1" }));
		const terminal = "xterm -u8 -e sh -c 'seq 4711 4720; touch ready; head -n 1 > typed; sleep 600'";
		writeFileSync(join(user.dir, "sway.conf"), `swaybg_command -\noutput * mode 800x600\nexec "${terminal}"\n`);
		user.start("sway", "-c", "sway.conf");
		await user.has("ready");
		const page = await shown(s, "till-10", join(user.dir, "wayland-1"));
		await opened(page);
		await until("the page shows what grim does, to the pixel", async () => {
			const screenshot = user.run("env", "WAYLAND_DISPLAY=wayland-1", "grim", "-c", "-t", "ppm", "-").stdout;
			return (await pictureOf(page)).equals(screenshot.subarray(-3 * 800 * 600));
		});

		const text = "Hello, World! ~#{}@ äöüß€ Ж\n";
		await keys(page);
		await page.keyboard.type(text, { delay: 15 });
		const typed = () => readFileSync(join(user.dir, "typed"), "utf8");
		await until("what was typed is there", () => typed().endsWith("\n"));
		assert(typed() === text, `typed: ${JSON.stringify(typed())}`);
	},

	async gnome(s) {
		// The shell runs inside an X display, since a headless one lets a locked screen be seen.
		const outer = await display(s, "800x600");
		const { user, shell } = await startGnome(s, ["--nested"], { DISPLAY: outer.name });

		const lock = "Main.screenShield.lock(false)";
		const unlock = "Main.screenShield.deactivate(false)";
		const locked = "The device's screen is locked or blanked, and GNOME lets nobody see it then.";
		shell(lock);
		const page = await shown(s, "till-11", join(user.dir, "wayland-0"), { xwayland: false });
		await visible(page, locked);
		assert(shell("Main.screenShield.locked").includes("(true, 'true')"), "the session has unlocked the screen");
		shell(unlock);
		await opened(page);

		shell("Main.overview.show()");
		await keys(page);
		await page.keyboard.type("Warren", { delay: 100 });
		await until("the word is in the search field", () => shell("Main.overview.searchEntry.text").includes('"Warren"'));
		/** Paints a number as the colour of a corner, and waits until the page has it. */
		const paint = async (number) => {
			shell(`Main.uiGroup.add_child(new imports.gi.St.Widget({ x: 0, y: 0, width: 40, height: 20, style: 'background-color: #${number}' }))`);
			await until(`the page shows ${number}`, async () => (await pictureOf(page)).toString("hex", 0, 3) === number);
		};
		await paint("471108");

		shell(lock);
		await visible(page, locked);
		shell(unlock);
		await opened(page);
		await paint("081547");
	},
};
