// What is typed and pasted arrives in Chromium and in a GTK editor.
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ask, bytesOf, desk, display, keys, on, opened, watched } from "../screen.mjs";
import { assert, rows, terminal, until, visible } from "../story.mjs";
import { login, shown, startGnome } from "./wayland.mjs";

const pangrams = [
	"ABC DeF?!",
	"Grüße aus Köln: Zwölf Boxkämpfer jagen Viktor quer über den großen Sylter Deich.",
	"Съешь же ещё этих мягких французских булок, да выпей чаю.",
	"いろはにほへとちりぬるをわかよたれそつねならむうゐのおくやまけふこえてあさきゆめみしゑひもせす。色は匂へど散りぬるを我が世誰ぞ常ならむ",
].join(" ");

/** The arguments of a Chromium whose title repeats its one text field. */
const kiosk = (dir) => [
	"--no-sandbox",
	"--disable-gpu",
	"--no-first-run",
	"--disable-background-networking",
	"--host-resolver-rules=MAP * ~NOTFOUND",
	`--user-data-dir=${dir}/chromium`,
	'--app=data:text/html,<input autofocus onfocus="document.title=`focused`" oninput="document.title=value">',
];

/** Types the pangrams into both programs. start runs a program, and title is that of the window with the focus. */
async function typesIntoBoth(page, { dir, start, title, chromiumFlags }) {
	const arrives = (read) =>
		until("the pangrams arrive", () => {
			assert(read().includes(pangrams), `typed: ${read()}`);
			return true;
		});
	await opened(page);
	await keys(page);

	const file = join(dir, "pangrams");
	start("l3afpad", file);
	await until("the editor has the focus", () => title().includes("pangrams"));
	await page.keyboard.type(pangrams, { delay: 30 });
	await page.keyboard.press("Control+s");
	await arrives(() => readFileSync(file, "utf8"));

	start("chromium", ...chromiumFlags, ...kiosk(dir));
	await until("Chromium has the focus", () => title() === "focused");
	await page.keyboard.type(pangrams, { delay: 30 });
	await arrives(title);
}

/** The process of a program that runs in a user's folder. */
function pidIn(dir, program) {
	const all = spawnSync("pgrep", ["-x", program], { encoding: "utf8" }).stdout.trim().split("\n");
	return all.find((pid) => readFileSync(`/proc/${pid}/environ`, "utf8").includes(`HOME=${dir}\0`));
}

const focusedTitle = (node) => (node.focused ? (node.name ?? "") : [...node.nodes, ...node.floating_nodes].map(focusedTitle).join(""));

export const typing = {
	async pangramsOnSway(s) {
		const user = login(s, (dir) => ({ WLR_BACKENDS: "headless", WLR_RENDERER: "pixman", WLR_LIBINPUT_NO_DEVICES: "1", SWAYSOCK: `${dir}/sway`, NO_AT_BRIDGE: "1" }));
		writeFileSync(join(user.dir, "sway.conf"), "swaybg_command -\noutput * mode 800x600\nexec touch ready\n");
		user.start("sway", "-c", "sway.conf");
		await user.has("ready");
		await typesIntoBoth(await shown(s, "till-40", join(user.dir, "wayland-1")), {
			dir: user.dir,
			start: (...command) => user.start("env", "WAYLAND_DISPLAY=wayland-1", ...command),
			title: () => focusedTitle(JSON.parse(user.run("swaymsg", "-t", "get_tree").stdout.toString())),
			chromiumFlags: ["--ozone-platform=wayland"],
		});
	},

	// A nested GNOME would borrow keys of its outer X server, which a real one cannot.
	async pangramsOnGnome(s) {
		const { user, shell } = await startGnome(s, ["--headless", "--virtual-monitor", "800x600"], { NO_AT_BRIDGE: "1" });
		const engine = () => user.run("env", "WAYLAND_DISPLAY=wayland-0", "ibus", "engine").stdout.toString().trim();
		await until("IBus has a layout", () => engine() === "xkb:us::eng");
		shell("Main.overview.hide()");

		const title = () => /^\(true, '"(.*)"'\)$/m.exec(shell("Main.inputMethod.currentFocus && global.display.focus_window?.title"))?.[1] ?? "";
		const page = await shown(s, "till-45", join(user.dir, "wayland-0"), { xwayland: false });
		await typesIntoBoth(page, {
			dir: user.dir,
			start: (...command) => user.start("env", "WAYLAND_DISPLAY=wayland-0", ...command),
			title,
			chromiumFlags: ["--ozone-platform=wayland"],
		});

		// A busy desktop passes a key on after its Shift has been released.
		const busy = " AbCdEfGhIjKlMNOPQRSTUVWXYZ";
		for (const program of ["ibus-daemon", "gnome-shell"]) {
			const before = title();
			const stutter = s.run("sh", ["-c", "trap 'kill -CONT $0; exit' TERM; while kill -STOP $0; do sleep 0.4; kill -CONT $0; sleep 0.02; done", pidIn(user.dir, program)]);
			await page.keyboard.type(busy, { delay: 200 });
			stutter.kill("SIGTERM");
			await once(stutter, "exit");
			await until(`the capitals pass a busy ${program}`, () => {
				assert(title() === before + busy, `typed: ${title()}`);
				return true;
			});
		}

		await page.keyboard.press("Shift+KeyA");
		await page.keyboard.type("xy");
		await page.keyboard.press("Backspace");
		await until("Shift and Backspace act", () => title().endsWith("ZAx"));

		// Now the layout lacks the Latin letters.
		shell("new imports.gi.Gio.Settings({ schema_id: 'org.gnome.desktop.input-sources' }).set_value('sources', new imports.gi.GLib.Variant('a(ss)', [['xkb', 'ru']]))");
		await until("the layout is Russian", () => shell("imports.ui.status.keyboard.getInputSourceManager().currentSource.id").includes('"ru"'));
		await page.keyboard.type(" Latin");
		await until("the Latin letters arrive", () => title().endsWith(" Latin"));
		await until("IBus has its own engine back", () => engine() === "xkb:us::eng");
	},

	async pangramsOnX11(s) {
		const x = await display(s);
		on(s, x, "openbox");
		await watched(s, x, "till-41");
		await typesIntoBoth(await desk(s, "till-41", x), {
			dir: x.dir,
			start: (program, ...args) => on(s, x, program, args),
			title: () => ask(x, "xdotool", "getactivewindow", "getwindowname").trim(),
			chromiumFlags: [],
		});
	},

	async refusedPaste(s) {
		const x = await display(s);
		const typed = await bytesOf(s, x);
		await watched(s, x, "till-42");
		const page = await desk(s, "till-42", x);
		await opened(page);
		await page.locator(".desk-canvas").click({ position: { x: 100, y: 100 } });

		// xterm passes Ctrl+V on as a byte, so each paste can be counted.
		const paste = async (n) => {
			await page.evaluate((text) => navigator.clipboard.writeText(text), `text ${n}`);
			await page.keyboard.press("Control+v");
			await page.keyboard.press(".");
		};
		for (let n = 1; n <= 14; n++) {
			await paste(n);
		}
		await visible(page, "12 times a minute");
		await until("only twelve are pasted", () => typed.read() === `${"\x16.".repeat(12)}..`);

		await page.waitForTimeout(60_000);
		await paste(14);
		await until("the last one is pasted a minute later", () => typed.read().endsWith("...\x16."));
		assert(ask(x, "xclip", "-selection", "clipboard", "-o") === "text 14", "the device has an older text");
	},

	async emojiWidth(s) {
		const page = await s.enter();
		await terminal(s, page);
		await page.keyboard.type(String.raw`bash -c 'printf "\360\237\220\272\342\234\205\033[6n"; IFS=";" read -sdR _ c; echo " column $c"'`);
		await page.keyboard.press("Enter");
		await rows(page).getByText("column 5").waitFor();
		await page.keyboard.type("exit\n");
	},
};
