// Terminals that outlive connections, pages and nodes.
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { joined, watched } from "../screen.mjs";
import { assert, rows, terminal, until, visible } from "../story.mjs";

const shows = (page, pattern) => until(`the terminal shows ${pattern}`, async () => pattern.test(await rows(page).innerText()));
const phase = (page, name) => page.getByRole("tab", { name: new RegExp(`^${name} ?till-20`) }).waitFor();

async function type(page, text) {
	await page.locator(".xterm-helper-textarea").focus();
	await page.keyboard.type(text);
}

async function kill(machine, signal = "SIGKILL") {
	machine.node.kill(signal);
	await once(machine.node, "exit");
}

/** The process ID of the shell that is shown. */
async function shellPid(page) {
	const mark = `pid${Date.now()}`; // an earlier answer may still be on the screen
	const answer = new RegExp(`${mark}=(\\d+)\\.`);
	await type(page, `clear; echo ${mark}=$$.\n`);
	await shows(page, answer);
	return answer.exec(await rows(page).innerText())[1];
}

const ends = (pid) => until("the shell ends", () => !existsSync(`/proc/${pid}/cwd`));

export const resume = {
	async resume(s) {
		const device = await watched(s, { name: "" }, "till-20");
		const laptop = await joined(s, "rita", "", ["--role", "technician", "--admin"], ["--console", `localhost:${await s.freePort()}`]);
		await until("she reaches the device", () => JSON.parse(s.warrenIn(laptop.state, "ping", "till-20", "--json")).ok);
		const page = await s.enter({}, laptop.state);
		await terminal(s, page, "till-20");
		const pid = await shellPid(page);
		const file = s.file("");
		await type(page, `stty -echo; echo re''ady; tee ${file}; stty echo\n`);
		await shows(page, /ready/);

		// Keys that a dying node swallowed, and keys typed while it is down, arrive once.
		let typed = "";
		const line = (text) => ((typed += `${text}\n`), type(page, `${text}\n`));
		for (const [name, machine] of Object.entries({ device, laptop })) {
			await line(`before ${name}`);
			machine.node.kill("SIGSTOP");
			await line(`swallowed by ${name}`).finally(() => kill(machine));
			await phase(page, "connection lost");
			await line(`without ${name}`);
			await visible(page, "What you type now is sent when the connection is back");
			if (machine === device) {
				await s.show(page, "terminal-reconnecting");
			}
			machine.node = machine.up();
			const began = Date.now();
			await shows(page, new RegExp(`without.${name}`));
			s.measure(`back after the ${name}'s start`, `${((Date.now() - began) / 1000).toFixed(1)} s`);
		}
		// Both are restarted in an orderly way, as by an upgrade.
		for (const machine of [device, laptop]) {
			await kill(machine, "SIGTERM");
			await phase(page, "connection lost");
			await type(page, "never mind\n");
			await page.getByRole("button", { name: "Discard unsent input" }).click();
			machine.node = machine.up();
			await phase(page, "open");
		}
		// The laptop sleeps until the device has given the connection up.
		laptop.node.kill("SIGSTOP");
		try {
			await line("asleep");
			await until("the device notices", () => JSON.parse(s.warrenIn(device.state, "sessions", "--json")).every((x) => x.detail?.includes("detached")));
		} finally {
			laptop.node.kill("SIGCONT");
		}
		await line("done");
		const whole = new RegExp(`ready\\s+${typed.replace(/\s/g, "\\s+").slice(0, -3)}\\s*$`);
		await shows(page, whole);

		// A reload brings the screen back. A tab opened from this one leaves the terminal alone.
		await page.reload();
		await shows(page, whole);
		await page.keyboard.press("Control+d");
		assert(readFileSync(file, "utf8") === typed, `the device got ${readFileSync(file, "utf8")}`);
		const [other] = await Promise.all([page.context().waitForEvent("page"), page.getByRole("link", { name: "Terminal" }).click({ modifiers: ["Control"] })]);
		await visible(other, "open elsewhere");
		await other.getByRole("button", { name: "Resume" }).click();
		await shows(other, /without.laptop/);
		await page.getByRole("button", { name: "Resume here" }).click();
		await phase(other, "ended");
		await other.close();
		assert((await shellPid(page)) === pid, "this is another shell");

		// Left running, it is listed, and comes back with its modes although the output that set them is gone.
		await type(page, "printf '\\033[?1h'; seq 60000; printf '\\033[6n'; read -rsd R; echo wai''ting; cat -v\n");
		await shows(page, /waiting/);
		const close = async (how) => {
			await page.getByRole("button", { name: "Close the terminal on till-20" }).click();
			await page.getByRole("button", { name: how }).click();
			await visible(page, "No open terminals");
		};
		await close("Leave running");
		await s.go(page, "#/sessions");
		await visible(page, "No active sessions");
		await visible(page, "Terminals you can resume");
		await s.show(page, "sessions-resumable");
		await page.getByRole("button", { name: "Resume" }).click();
		await shows(page, /waiting/);
		await page.keyboard.press("ArrowUp");
		await shows(page, /waiting\s+\^\[OA\s*$/); // and the old query was not answered again
		await close("Close and end");
		await ends(pid);

		await terminal(s, page, "till-20");
		const second = await shellPid(page);
		await close("Leave running");
		const german = await s.enter({ locale: "de-DE" }, laptop.state);
		await s.go(german, "#/devices/till-20/terminal");
		await visible(german, "Terminals zum Fortsetzen");
		await s.show(german, "device-resumable-de");
		await german.getByRole("button", { name: "Beenden" }).click();
		await german.getByRole("dialog").getByRole("button", { name: "Beenden" }).click();
		await ends(second);
		await german.getByText("Terminals zum Fortsetzen").waitFor({ state: "detached" });
	},

	/** Code that cannot be fetched takes neither the console nor its terminals down. */
	async unloaded(s) {
		const page = await s.enter();
		await terminal(s, page);
		const pid = await shellPid(page);
		await page.route("**/assets/Mesh-*", (r) => r.abort());
		await s.go(page, "#/mesh");
		await visible(page, "could not be loaded");
		await s.axe(page, "not loaded");
		await page.unroute("**/assets/Mesh-*");
		await page.getByRole("button", { name: "Reload" }).click();
		await page.getByRole("cell", { name: "hq-1" }).first().waitFor();
		await s.go(page, "#/terminal");
		await shows(page, new RegExp(`pid\\d*=${pid}`));
	},
};
