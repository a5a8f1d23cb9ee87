// Recorded sessions: a terminal is found and replayed, and a desktop is sought in.
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { countFilm, desk, display, filmOn, keys, opened, same, terminalOn, watched } from "../screen.mjs";
import { assert, navigate, patience, rows, terminal, until, visible } from "../story.mjs";

const canvas = ".replay-stage canvas";

/** How long the desktop scrolls. The seek times in docs/measured/other.md are from 16 minutes. */
const seconds = Number(process.env.WARREN_E2E_RECORD_SECONDS ?? 15);

/** A machine whose sessions are recorded until the story ends. */
async function recorded(s, x, name) {
	await watched(s, x, name);
	const before = s.warren("policy", "show");
	const grant = `{"src": ["role:admin"], "dst": ["${name}"], "verbs": ["shell", "view", "control"], "users": ["*", "root"], "record": true},`;
	const file = s.file(before.replace(/^\s*"grants": \[/m, `$&\n${grant}`));
	await until("the policy has record", () => s.warren("policy", "apply", file, "--yes") !== undefined);
	s.endings.unshift(() => s.warren("policy", "apply", s.file(before), "--yes"));
	await until("the device records", () => s.warren("shell", name, "--", "true") === "" && listed(s, name).length > 0);
}

const listed = (s, name) => JSON.parse(s.warren("sessions", "recordings", name, "--json"));

async function newest(s, name, kind) {
	await until("the recording is complete", () => listed(s, name).find((r) => r.kind === kind)?.complete);
	return listed(s, name).find((r) => r.kind === kind);
}

/** Seeks to a second, and gives how many milliseconds that took. */
function seek(page, second) {
	return page.getByRole("slider", { name: "Position" }).evaluate(async (slider, value) => {
		const began = performance.now();
		// React ignores a value that is set on the element itself.
		Object.getOwnPropertyDescriptor(HTMLInputElement.prototype, "value").set.call(slider, value);
		slider.dispatchEvent(new Event("input", { bubbles: true }));
		do {
			await new Promise(requestAnimationFrame);
		} while (slider.parentElement.ariaBusy === "true");
		return Math.round(performance.now() - began);
	}, second);
}

const pause = (page) => page.getByRole("button", { name: "Pause", exact: true }).click();

/** Plays a desktop's export in a browser without a network. */
async function exportEndsWith(s, recording, picture) {
	const file = `${s.folder()}.html`;
	s.warren("sessions", "export", recording, "--out", file);
	const page = await (await s.context({ offline: true })).newPage();
	await page.goto(`file://${file}`);
	const isAtEnd = async () => (await page.locator("canvas").evaluate((c) => c.toDataURL())) === picture;

	await page.getByLabel("Speed").selectOption("8");
	await until("the export plays to its end", isAtEnd, patience + 1000 * seconds);
	await page.getByRole("button", { name: "Play" }).waitFor();
	await page.getByLabel("Position").fill("3");
	await until("a seek leads back", async () => !(await isAtEnd()));
	assert((await page.getByRole("alert", { includeHidden: true }).textContent()) === "", "the exported player complains");
	await s.picture(page, "recording-export");
}

/** It leaves a customer in the mesh, after which a machine can no longer name one that was not added. */
export const recordingsOffboarding = {
	async "recordings-offboarding"(s) {
		await recorded(s, { name: "" }, "till-32");
		s.warren("customers", "add", "leaver", "--yes");
		s.warren("device", "set", "till-32", "--customer", "leaver", "--yes");
		await until("it records for the customer", () => s.warren("shell", "till-32", "--", "true") === "" && listed(s, "customer:leaver").length > 0);
		const { recording } = await newest(s, "customer:leaver", "command");
		const known = listed(s, "customer:leaver").map((r) => r.recording);

		const page = await s.enter();
		const downloads = [];
		page.on("download", (file) => downloads.push(file));
		await navigate(page, "Customers");
		await page.getByRole("link", { name: "leaver" }).first().click();
		await page.getByRole("button", { name: "Offboard", exact: true }).click();
		const save = page.getByRole("button", { name: "Save report and export" });
		const offboard = page.getByRole("dialog").getByRole("button", { name: "Offboard", exact: true });
		const confirmation = page.getByLabel("I have this file");
		const downloaded = (count) => until(`${count} files are saved`, () => downloads.length === count);
		await save.click();
		await confirmation.check();

		// Saving again fetches the recordings again, and they need a new confirmation.
		await save.click();
		await downloaded(4);
		await page.getByLabel("Type leaver to confirm").fill("leaver");
		assert(await offboard.isDisabled(), "recordings can be erased before the admin has confirmed their file");
		await page.getByRole("button", { name: "Save the recordings again" }).click();
		await downloaded(5);
		await confirmation.check();

		// What is recorded meanwhile stops the offboarding.
		s.warren("shell", "till-32", "--", "true");
		await until("the later recording is complete", () => listed(s, "customer:leaver").some((r) => r.complete && !known.includes(r.recording)));
		await offboard.click();
		await visible(page, "The offboarding waits");
		await downloaded(6);
		assert((await offboard.isDisabled()) && listed(s, "customer:leaver").length > known.length, "the offboarding has gone on without a confirmation");

		// The list that was shown is out of date, so the export is made anew.
		await confirmation.check();
		await offboard.click();
		await visible(page, "First save the final report");
		await save.click();
		await downloaded(8);
		await confirmation.check();
		await offboard.click();
		await visible(page, "leaver is offboarded.");

		const hasIt = await Promise.all(downloads.map(async (file) => readFileSync(await file.path()).includes(`${recording}.cast`)));
		assert(hasIt.join() === "false,true,false,true,true,false,false,true", `the saved files have the first recording: ${hasIt.join()}`);
	},
};

export const recordings = {
	async recordings(s) {
		const name = "till-with-a-name-that-is-longer-than-most-of-them-30";
		await recorded(s, { name: "" }, name);
		const page = await s.enter();
		await terminal(s, page, name);
		await page.locator(".term-bar").getByText("recorded").waitFor();
		await page.keyboard.type("printf '\\033[32m%s\\033[m\\033]52;c;eA==\\a\\n' '<img src=x> is' ; sleep 3; clear; echo af''terwards; exit\n");
		const { id, recording } = await newest(s, name, "terminal");

		await navigate(page, "Remote access", "Recordings");
		await page.getByRole("link", { name: /\d:\d\d/ }).first().waitFor();
		await page.getByRole("searchbox").fill("<IMG  src=x> is ");
		await page.getByRole("button", { name: "Search", exact: true }).last().click();
		const match = page.getByRole("link", { name: /^0:\d\d <img src=x> is$/ });
		await match.waitFor();
		await s.show(page, "recordings");

		// A match leads to its moment, and markup stays text.
		await match.click();
		await visible(page, "has the hash that the device has put into the audit log");
		await until("the line is shown", async () => /^<img.src=x>.is/m.test(await rows(page).innerText()));
		assert(!(await rows(page).innerText()).includes("afterwards"), "the replay is past its moment");
		assert((await page.locator("main img").count()) === 0, "the recording has made an element");
		await until("all columns are in view", () => page.locator(".replay-window").evaluate((frame) => frame.scrollWidth <= frame.clientWidth));
		await s.show(page, "recording-terminal");
		await page.getByRole("button", { name: "Play", exact: true }).click();
		await until("it plays on", async () => (await rows(page).innerText()).includes("afterwards"));
		await page.getByRole("button", { name: "Play", exact: true }).waitFor();
		await seek(page, 0);
		await until("it goes back", async () => !(await rows(page).innerText()).includes("afterwards"));

		const saved = page.waitForEvent("download");
		await page.getByRole("button", { name: "Save as asciicast" }).click();
		const file = readFileSync(await (await saved).path(), "utf8");
		assert(file.trim() === s.warren("sessions", "export", id, "--out", "-"), "the page saves another file than the command");

		// The audit log leads to it.
		await s.go(page, "#/audit");
		await page.getByRole("searchbox").fill(recording);
		await page.getByRole("link", { name: /^Record \d+/ }).first().click();
		await page.getByRole("link", { name: "Play the recording" }).click();
		await page.getByRole("slider", { name: "Position" }).waitFor();

		// A part that fails its check takes the good verdict back.
		const copies = readdirSync(s.mesh.dir, { recursive: true }).filter((path) => path.endsWith(`${recording}.chunks`));
		assert(copies.length > 0, "no controller has the recording");
		for (const path of copies.map((copy) => join(s.mesh.dir, copy))) {
			const bytes = readFileSync(path);
			bytes[bytes.length - 1] ^= 1;
			writeFileSync(path, bytes);
		}
		await page.reload();
		await visible(page, "No controller's copy is what the device has signed");
		assert((await page.getByText("has the hash that the device").count()) === 0, "the altered recording is called intact");

		// A seek replays nearly two seek points' worth of a program that paints, and so keeps its header.
		const paints = String.raw`printf '\033[2J\033[Hthe header\033[2;24r\033[2H'; seq -f 'line %050.0f' 35000; sleep 2; echo the end`;
		s.run("sh", ["-c", '"$@" > /dev/null', "sh", s.bin, "--state", s.mesh.state, "shell", name, "-t", "-n", "--", "sh", "-c", paints]);
		await until("the second terminal is listed", () => listed(s, name).filter((r) => r.kind === "terminal").length > 1);
		const painted = await newest(s, name, "terminal");
		await s.go(page, `#/recordings/${painted.recording}?at=1`);
		await page.getByRole("button", { name: "Play", exact: true }).waitFor();
		s.measure("a seek through 1.9 MiB of a painted terminal", `${await seek(page, Math.ceil(painted.seconds))} ms`);
		await until("the header is there at the end", async () => /^the.header.*the.end/s.test(await rows(page).innerText()));
	},

	async replay(s) {
		const x = await display(s, "1920x1080");
		const [stop, stopped] = [join(x.dir, "stop"), join(x.dir, "stopped")];
		const scroll = `until [ -e ${stop} ]; do i=$((i+1)); echo "$i $(date +%N) the quick brown fox jumps over $((i*i)) lazy dogs"; sleep 0.02; done`;
		terminalOn(s, x, `${scroll}; touch ${stopped}; sleep 6000`, "200x56+0+0");
		await recorded(s, x, "till-31");
		const refused = await desk(s, "till-31", { name: ":299" });
		await visible(refused, "no display :299");
		await refused.close();
		const live = await desk(s, "till-31", x, {}, "", countFilm);
		await opened(live);
		await live.locator(".desk-bar").getByText("recorded").waitFor();
		await s.show(live, "desktop-recorded");
		await live.waitForTimeout(1000 * seconds);
		writeFileSync(stop, "");
		await until("the scrolling ends", () => existsSync(stopped));

		const filmIsOver = filmOn(s, x);
		await live.waitForTimeout(2000);
		await live.locator(".desk-canvas").click({ position: { x: 100, y: 100 } });
		await keys(live);
		await live.keyboard.press("Enter");
		await until("the film is over", filmIsOver);
		assert((await live.evaluate(() => window.film)) > 0, "the film did not travel as video");
		let last;
		await until("the picture rests", async () => {
			last = await live.locator(".desk-canvas").evaluate((c) => c.toDataURL());
			await live.waitForTimeout(2000);
			return (await same(live, x)) && last === (await live.locator(".desk-canvas").evaluate((c) => c.toDataURL()));
		});
		await live.close();

		const { recording, seconds: length, bytes } = await newest(s, "till-31", "desktop");
		const page = await s.enter();
		await s.go(page, `#/recordings/${recording}`);
		await pause(page);
		const times = [];
		for (let i = 24; i > 0; i--) {
			times.push(await seek(page, Math.floor((length * i) / 24)));
		}
		await seek(page, Math.ceil(length));
		assert((await page.locator(canvas).evaluate((c) => c.toDataURL())) === last, "the replay ends with another picture than the session");
		assert((await page.getByText("cannot play").count()) + (await page.getByRole("alert").count()) === 0, "the player complains");
		await s.show(page, "recording-desktop");
		assert(listed(s, "till-31").filter((r) => r.kind === "desktop").length === 1, "a session without a picture is listed");
		await exportEndsWith(s, recording, last);
		times.sort((a, b) => a - b);
		s.measure("seeks", `${times[12]} ms, at most ${times.at(-1)} ms, in ${length.toFixed(0)} s of ${(bytes / 1e6).toFixed(1)} MB`);
	},
};
