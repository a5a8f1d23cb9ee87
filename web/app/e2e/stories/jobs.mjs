// Jobs on the demo's machines. These are all this machine, so the only built-in action
// that is signed here is aimed at a process of the story's own.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { runnerImport } from "vite";
import { hostile } from "../fake.mjs";
import { assert, navigate, until, visible } from "../story.mjs";
import { onlyEnglish } from "../words.mjs";
import { look } from "./german.mjs";

const button = (within, name) => within.getByRole("button", { name, exact: true });
const dialog = (page) => page.getByRole("dialog");
const field = (page, label) => dialog(page).getByLabel(label, { exact: true });
const demo = (s, ...args) => s.warren("demo", ...args, "--dir", s.mesh.dir);
const jobIs = (page, state) => page.locator(".page-head [role=status]").getByText(state, { exact: true }).waitFor();

async function choose(page, menu, item) {
	await button(page, menu).click();
	await page.getByRole("menuitem", { name: item }).click();
	await dialog(page).waitFor();
}

async function sign(page, verb = "Sign and run") {
	await button(dialog(page), verb).click();
	await dialog(page).waitFor({ state: "detached" });
}

async function dismiss(page) {
	await page.keyboard.press("Escape");
	for (const discard of await button(dialog(page), "Discard").all()) {
		await discard.click();
	}
	await dialog(page).waitFor({ state: "detached" });
}

async function command(s, page, machines, line) {
	await s.go(page, "#/jobs");
	await choose(page, "New job", "Run a command");
	await field(page, "Devices").fill(machines);
	await field(page, "Command").fill(line);
}

/** Answers a call in the node's place: with a message, or with what a function makes of the node's. */
export async function fake(page, file, procedure, name, message) {
	const schema = (await runnerImport(fileURLToPath(new URL(`../../src/gen/${file}_pb.ts`, import.meta.url)))).module[name];
	await page.route(`**/*.${procedure}`, async (r) => {
		const answer = typeof message === "function" ? message(fromBinary(schema, await (await r.fetch()).body())) : create(schema, message);
		await r.fulfill({ contentType: "application/proto", body: Buffer.from(toBinary(schema, answer)) });
	});
}

/** A script on a selection: one machine is offline, one fails, and two say the same. */
async function script(s, page, german) {
	const dir = s.folder();
	mkdirSync(dir);
	await s.go(page, "#/devices");
	for (const n of [1, 2, 3, 4]) {
		await page.getByRole("checkbox", { name: `Select kiosk-${n}` }).check();
	}
	await page.getByRole("row").filter({ hasText: "kiosk-4" }).getByRole("img", { name: "offline" }).waitFor();
	await button(page, "Actions").click();
	await s.show(page, "jobs-selection");
	await page.getByRole("menuitem", { name: "Run a script" }).click();
	await dialog(page).getByRole("textbox", { name: "Script" }).click();
	await page.keyboard.insertText(`# Prepare the tills\nif mkdir "$DIR/first" 2>/dev/null; then\n\tprintf '\\033[31m<b>disk full</b>\\033[0m\\n' >&2\n\texit 3\nfi\necho "token has \${#TOKEN} characters"\n`);
	for (const [i, [name, value]] of [["DIR", dir], ["TOKEN", "sesame"]].entries()) {
		await button(page, "Add parameter").click();
		await field(page, "Parameter").nth(i).fill(name);
		await field(page, "Value").nth(i).fill(value);
	}
	await field(page, "Secret").nth(1).check();
	await s.show(page, "job-script");
	await button(page, "Review").click();
	await visible(page, "Runs on 3 of 4 devices");
	await dialog(page).locator(".note-box", { hasText: "1 device is offline" }).getByText("kiosk-4").waitFor();
	assert(!(await dialog(page).innerText()).includes("sesame"), "the preview shows a secret");
	await s.show(page, "job-preview");
	assert(!existsSync(`${dir}/first`), "it ran before it was signed");
	await sign(page);

	await jobIs(page, "failed");
	const answers = page.locator(".answers > li");
	await answers.first().getByText("<b>disk full</b>", { exact: true }).waitFor();
	await answers.first().getByText("exit code 3").waitFor();
	await answers.filter({ hasText: "2 devices" }).getByText("token has 6 characters").waitFor();
	await s.show(page, "job");
	await german(page, "job");

	demo(s, "start", "kiosk-4");
	await button(page, "Run again").click();
	await visible(page, "Runs on 2 devices");
	await field(page, "TOKEN").fill("sesame2");
	await s.axe(page, "again");
	await sign(page);
	await jobIs(page, "done");
	await answers.filter({ hasText: "kiosk-4" }).getByText("token has 7 characters").waitFor();
	await visible(page, "of 4 devices done");
	await page.locator(".past-run").getByText("<b>disk full</b>", { exact: true }).waitFor();
	await s.axe(page, "earlier runs");
}

/** A canary holds the others back, and its failure stops them. */
async function rings(s, page) {
	const file = s.file("");
	await command(s, page, "tag:kiosk", `echo >>${file}.ran; for i in $(seq 600); do [ -s ${file} ] && break; sleep 0.2; done; exit 1`);
	await dialog(page).getByText("Rollout, name and reason").click();
	await field(page, "Canary").fill("1");
	await field(page, "Rings").fill("50%");
	await field(page, "Name").fill("New till software");
	await s.show(page, "job-rollout");
	await page.keyboard.press("Enter");
	await visible(page, "Runs on 4 devices");
	await sign(page);
	await page.locator(".rings li[data-stage=running]").getByText("Canary").waitFor();
	await page.getByRole("img", { name: "1 running, 3 queued" }).waitFor();
	writeFileSync(file, "go");
	await jobIs(page, "stopped");
	await page.getByRole("img", { name: "1 failed, 3 skipped" }).waitFor();
	assert(readFileSync(`${file}.ran`, "utf8") === "\n", "more than the canary ran");
	await s.show(page, "job-stopped");
}

async function recurring(s, page, german) {
	await command(s, page, "tag:kiosk", "df -h /");
	await button(page, "Recurring").click();
	await field(page, "Repeat").selectOption("cron");
	await field(page, "Cron expression").fill("at three");
	await button(page, "Review").click();
	await dialog(page).getByRole("alert").getByText("is not a schedule").waitFor();
	await field(page, "Repeat").selectOption("monthly");
	await field(page, "Window").fill("02:00-05:00");
	await button(page, "Review").click();
	await sign(page, "Sign and schedule");
	await visible(page, "On day 1 of each month at 03:00");
	await s.go(page, "#/jobs");
	await page.getByRole("link", { name: "New till software" }).waitFor();
	await s.show(page, "jobs");
	await german(page, "jobs");
	await page.getByRole("link", { name: "df -h /" }).click();
	const schedule = page.url();
	await button(page, "Run now").click();
	await visible(page, "Runs on 4 devices");
	await sign(page);
	await jobIs(page, "done");
	await s.go(page, new URL(schedule).hash);
	await button(page, "Cancel job").click();
	await sign(page, "Cancel job");
	await jobIs(page, "cancelled");
}

async function device(s, page, german) {
	await s.go(page, "#/devices/kiosk-1");
	await page.getByRole("region", { name: "Recent jobs" }).getByRole("link", { name: "New till software" }).waitFor();
	const posture = page.getByRole("region", { name: "Security posture" });
	await posture.locator("summary").click();
	await posture.getByText("Disk encryption").first().waitFor();
	await s.show(page, "device-jobs", () => posture.evaluate((e) => e.scrollIntoView()));
	await german(page, "device-jobs");

	await choose(page, "Actions", "Reboot");
	await button(page, "Review").click();
	await visible(page, "Runs on 1 device");
	await dismiss(page);
	await until("the focus is back", () => button(page, "Actions").evaluate((e) => e === document.activeElement));
	await choose(page, "Actions", "Wake");
	await visible(page, "Already online");
	await s.axe(page, "wake");
	await dismiss(page);

	const sleeper = s.run("sleep", ["600"]);
	await s.go(page, "#/devices/kiosk-1/live");
	await page.locator("[data-filter]").fill(String(sleeper.pid));
	await button(page, `End sleep (${sleeper.pid})`).click();
	await visible(page, `process kill ${sleeper.pid}:sleep`);
	await sign(page);
	await page.locator(".answers").getByText("this is a demo machine").waitFor();
	assert(sleeper.exitCode === null && sleeper.signalCode === null, "a demo's node has ended a process");

	await s.go(page, "#/audit");
	for (const word of ["job started", "job ended", "job signed", "job cancelled"]) {
		await page.locator("[data-filter]").fill(word);
		await page.locator(".grid-row").getByText(word, { exact: true }).first().waitFor();
	}

	await s.go(page, "#/patches");
	await page.getByRole("checkbox", { name: "Select kiosk-1" }).check();
	await s.show(page, "patches");
	await german(page, "patches");
	await button(page, "Update selected (1)").click();
	await field(page, "Security updates only").check();
	await button(page, "Review").click();
	await visible(page, "Install all security updates, remove old kernels, do not reboot");
	await dismiss(page);
	await page.getByRole("tab", { name: "History" }).click();
	await visible(page, "No job has changed packages");
}

/** The outdated programs of Windows machines, which a demo does not have. */
async function programs(s, page) {
	const time = BigInt(Date.now());
	const unknown = "neither winget nor Chocolatey is installed; install one of them";
	const machine = (name, programs) => ({ record: { id: name, name }, os: "Windows 11", listsTime: time, programs });
	const program = (name, program, pinned) => ({ name, program, pinned, installed: ["2.43.0"], available: "2.47.1", devices: ["kiosk-1"] });
	await fake(page, "patch", "PatchService/Pending", "PendingPatchesSchema", {
		machines: [machine("kiosk-1", { time, outdated: 1, pinned: 1 }), machine("kiosk-2", { time, unknown }), { ...machine("kiosk-3"), os: "Debian 12", heldSecurity: ["nginx"] }],
		programs: [program("winget:Git.Git", "Git", false), program("choco:jq", hostile[2], true)],
	});
	await s.go(page, "#/patches/machines");
	await page.reload();
	await page.getByTitle(unknown).waitFor();
	await visible(page, "security updates held back: nginx");
	await s.show(page, "patches-windows");

	await page.getByRole("tab", { name: "Programs" }).click();
	await visible(page, `kiosk-2: ${unknown}`);
	await s.show(page, "patches-programs");
	await button(page, "Update all (1)").click();
	await button(page, "Review").click();
	await visible(page, "Install the updates of winget:Git.Git, include Windows programs, do not reboot");
	await dismiss(page);

	await fake(page, "catalog", "SearchService/Describe", "DescribeResponseSchema", (described) => {
		const git = { $typeName: "warren.fleet.v1.OutdatedProgram", manager: "winget", id: "Git.Git", name: "Git", installed: "2.43.0", available: "2.47.1", pinned: false };
		described.inventory.os.name = "windows";
		described.inventory.programs = { $typeName: "warren.fleet.v1.OutdatedPrograms", programs: [git], outdated: 1, pinned: 0, time, unknown: "" };
		return described;
	});
	await s.go(page, "#/devices/kiosk-1/inventory");
	await visible(page, "winget:Git.Git");
	await s.show(page, "device-programs");
	await page.unroute("**/*.SearchService/Describe");
}

/** What a demo is too small or too tidy for. */
async function made(s, page) {
	await fake(page, "catalog", "SearchService/Describe", "DescribeResponseSchema", (described) => {
		described.inventory.services = [{ $typeName: "warren.fleet.v1.SystemService", name: "no-such-till", state: "failed" }];
		return described;
	});
	await s.go(page, "#/devices/kiosk-2/inventory");
	await page.locator("[data-filter]").fill("no-such-till");
	await choose(page, "Actions for no-such-till", "Disable");
	await visible(page, "service disable no-such-till");
	await s.axe(page, "a service");
	await dismiss(page);

	const update = (name, urgency, devices) => ({ name, installed: ["3.0.11-1"], available: "3.0.15-1", security: urgency !== "", urgency, devices });
	const updates = [update("openssl", "critical", ["kiosk-1", "kiosk-2"]), update(hostile[0], "low", ["kiosk-1"]), update("tzdata", "", ["kiosk-3"])];
	await fake(page, "patch", "PatchService/Pending", "PendingPatchesSchema", { updates });
	await s.go(page, "#/patches/updates");
	await page.getByRole("checkbox", { name: "Select openssl" }).check();
	await s.show(page, "patches-updates");
	await button(page, "Update selected (1)").click();
	await button(page, "Review").click();
	await visible(page, "Runs on 2 devices");
	await visible(page, "Install the updates of openssl");
	await dismiss(page);

	await programs(s, page);

	// Without a feed the page says that nothing is checked, and not that nothing is open.
	await s.go(page, "#/patches/vulnerabilities");
	await visible(page, "Vulnerabilities are not checked yet");
	await button(page, "Download advisories").waitFor();
	await s.show(page, "vulnerabilities-none");

	const [alert] = JSON.parse(s.warren("alerts", "--json"));
	const remedy = { id: "e".repeat(32), summary: "script renew-certificate" };
	await fake(page, "job", "JobService/List", "ListJobsResponseSchema", { jobs: [remedy], results: [{ job: remedy.id, alert: alert.id, state: 5, started: BigInt(Date.now()) }] });
	await s.go(page, "#/alerts");
	await page.locator(".alerts").getByRole("link", { name: remedy.summary }).waitFor();
	await s.show(page, "alert-remediation");
	const [own] = JSON.parse(s.warren("alerts", "--json")).filter((a) => a.state === "firing" && a.device);
	await page.locator("[data-filter]").fill(own.id);
	await choose(page, "Actions", "Run a command");
	await field(page, "Command").fill("ver");
	await field(page, "Shell").selectOption("cmd");
	await s.show(page, "job-command");
	await button(page, "Review").click();
	await dialog(page).getByText(own.device).first().waitFor();
	await visible(page, "cmd /c ver");
	await dismiss(page);

	const text = (said) => ({ stdout: Buffer.from(said), stdoutSize: BigInt(Buffer.byteLength(said)) });
	const results = Array.from({ length: 1000 }, (_, i) => ({
		node: i.toString(16).padStart(32, "0"),
		device: hostile[i] ?? `till-${i}`,
		...(i < 460 ? { state: 4, exit: 0, ...text(i < 400 ? "Up to date\n" : `Installed in ${i} ms\n`) } : i < 472 ? { state: 5, exit: 1, ...text(hostile.join("\n")) } : { state: i < 500 ? 3 : 1 }),
	}));
	const job = {
		id: "f".repeat(32),
		author: "anna",
		user: "root",
		created: BigInt(Date.now()),
		summary: "script update.sh",
		state: 3,
		targets: 1000,
		counts: { done: 460, failed: 12, running: 28, queued: 500 },
		ring: 3,
		rings: 4,
		terms: { rollout: { canary: { count: 5 }, rings: [{ percent: 10 }, { percent: 50 }] } },
	};
	const work = { what: { case: "script", value: { name: "update.sh", text: Buffer.from("echo hello\r# \u202ehidden\n") } } };
	await fake(page, "job", "JobService/Get", "GetJobResponseSchema", { job, work, results });
	const began = Date.now();
	await s.go(page, `#/jobs/${job.id}`);
	await page.locator(".answers > li").first().getByText("12 devices").waitFor();
	s.measure("a job on 1,000 machines", `${Date.now() - began} ms`);
	await s.show(page, "job-large");
	await page.getByRole("tab", { name: "By device" }).click();
	await button(page, "12 failed").click();
	await page.locator("[role=table][aria-rowcount='13']").waitFor();
	await button(page, "12 failed").click();
	await page.locator("[role=table][aria-rowcount='1001']").waitFor();
	assert((await page.locator("main *").count()) < 1500, "all machines are in the document");
	await s.axe(page, "a job by machine");

	await fake(page, "job", "JobService/Get", "GetJobResponseSchema", { job: { ...job, state: 1 }, work, results });
	await button(page, "Approve").click();
	await dialog(page).getByText("echo hello\ufffd# \ufffdhidden").waitFor();
	await s.axe(page, "approval");
	await dismiss(page);

	await fake(page, "meaning", "MeaningService/Mine", "MineResponseSchema", {});
	await s.go(page, "#/jobs");
	await page.reload();
	await visible(page, "The policy does not let you run jobs on any machine");
	await button(page, "New job").click();
	assert(await page.getByRole("menuitem", { name: "Reboot" }).isDisabled(), "a job is offered without a grant");
	await page.unrouteAll({ behavior: "ignoreErrors" });
	await page.reload();
}

async function outage(s, page) {
	await s.go(page, "#/jobs");
	await visible(page, "You can still run a job now");
	await command(s, page, "kiosk-1, kiosk-2", "echo still here");
	await button(page, "Later").click();
	await dialog(page).getByText("No controller is responding").waitFor();
	await button(page, "Now").click();
	await button(page, "Review").click();
	await sign(page);
	await page.locator(".answers > li", { hasText: "2 devices" }).getByText("still here").waitFor();
}

export const jobs = {
	/** The kiosks pass for Windows machines, of which one reports no disks. */
	async onWindows(s) {
		const page = await s.enter({ reducedMotion: "reduce" });
		await fake(page, "local", "NodeService/Devices", "DevicesResponseSchema", (r) => {
			r.devices.filter((d) => d.name.startsWith("kiosk-")).forEach((d) => (d.os = "windows"));
			return r;
		});
		const { LiveFrameSchema } = (await runnerImport(fileURLToPath(new URL("../../src/gen/live_pb.ts", import.meta.url)))).module;
		const frame = { time: BigInt(Date.now()), cpu: 0.2, cores: [0.1, 0.3], memoryUsed: 3e9, memoryTotal: 8e9, interfaces: [{ name: "Ethernet", receiveRate: 4e4, sendRate: 2e3 }] };
		const enveloped = (flags, bytes) => Buffer.concat([Buffer.from([flags, 0, 0, bytes.length >> 8, bytes.length & 255]), bytes]);
		const body = Buffer.concat([enveloped(0, toBinary(LiveFrameSchema, create(LiveFrameSchema, frame))), enveloped(2, Buffer.from("{}"))]);
		await page.route("**/*.LiveService/Watch", (r) => r.fulfill({ contentType: "application/connect+proto", body }));
		await page.reload();

		const shell = dialog(page).getByRole("combobox", { name: "Shell" });
		const shellIs = (want) => until(`the shell is ${want}`, async () => (await shell.inputValue()) === want);
		await command(s, page, "tag:kiosk", "Get-Date");
		await shellIs("powershell");
		await s.show(page, "job-windows");
		await field(page, "Devices").fill("tag:kiosk, desk");
		await shellIs("sh");
		await shell.selectOption("cmd");
		await field(page, "Devices").fill("tag:kiosk");
		await dialog(page).getByText("root for SYSTEM").waitFor();
		await shellIs("cmd");
		await dismiss(page);

		await s.go(page, "#/devices/kiosk-1/live");
		await visible(page, "This machine does not report disk rates.");
		await s.show(page, "device-live-windows");
	},
	async jobs(s) {
		const page = await s.enter({ reducedMotion: "reduce" });
		const [de, english] = [await s.enter({ locale: "de-DE", reducedMotion: "reduce" }), await onlyEnglish()];
		s.contexts.reverse(); // the last is looked at after a failure
		const german = async (shown, as) => {
			await s.go(de, new URL(shown.url()).hash);
			await de.locator(".answers, .list, .grid-row, .fold").first().waitFor();
			await look(s, de, english, as);
			await s.go(de, "#/terminal");
		};
		await navigate(page, "Automation");
		await visible(page, "No jobs yet");
		await s.axe(page, "no jobs");
		const restart = (name) => {
			if (JSON.parse(demo(s, "status", "--json")).nodes.some((n) => !n.running && (n.name === name || `${n.role}s` === name))) {
				demo(s, "start", name);
			}
		};
		s.endings.push(() => ["kiosk-4", "controllers"].forEach(restart));
		demo(s, "stop", "kiosk-4");
		await script(s, page, german);
		await rings(s, page);
		await recurring(s, page, german);
		await device(s, page, german);
		await made(s, page);
		demo(s, "stop", "controllers");
		await outage(s, page);
		demo(s, "start", "controllers");
		await until("the controllers are back", () => s.warren("audit", "--json") !== "");
	},
};
