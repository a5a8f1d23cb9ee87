// Runs the stories against the binary that make build made, and ends all that
// it started, whatever happens. What it needs: bin/warren, chromium, and
// firefox-esr for the stories that are told in it.
//
//	npm run e2e [-- STORY...]
//
// WARREN_SCREENS=FOLDER keeps screenshots there (screens.mjs); WARREN_BIN names
// another binary, WARREN_E2E_STATE a desk of a demo that runs already, and
// WARREN_PATIENCE the seconds after which a wait fails.
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { again } from "./stories/again.mjs";
import { agentless } from "./stories/agentless.mjs";
import { alerting } from "./stories/alerting.mjs";
import { quickSupport, quickSupportInLab } from "./stories/assist.mjs";
import { backups } from "./stories/backups.mjs";
import { begin } from "./stories/begin.mjs";
import { boundaries } from "./stories/boundaries.mjs";
import { clips } from "./stories/clips.mjs";
import { crisis } from "./stories/crisis.mjs";
import { customers } from "./stories/customers.mjs";
import { day } from "./stories/day.mjs";
import { desktop } from "./stories/desktop.mjs";
import { continuity } from "./stories/continuity.mjs";
import { due } from "./stories/due.mjs";
import { echo } from "./stories/echo.mjs";
import { edges } from "./stories/edges.mjs";
import { edits } from "./stories/edits.mjs";
import { everyday } from "./stories/everyday.mjs";
import { files } from "./stories/files.mjs";
import { firefox } from "./stories/firefox.mjs";
import { fleet } from "./stories/fleet.mjs";
import { forms } from "./stories/forms.mjs";
import { forwards } from "./stories/forwards.mjs";
import { german } from "./stories/german.mjs";
import { govern } from "./stories/govern.mjs";
import { hands } from "./stories/hands.mjs";
import { harm } from "./stories/harm.mjs";
import { honest } from "./stories/honest.mjs";
import { jobs } from "./stories/jobs.mjs";
import { lines } from "./stories/lines.mjs";
import { loans } from "./stories/loans.mjs";
import { look } from "./stories/look.mjs";
import { matrix } from "./stories/matrix.mjs";
import { missing } from "./stories/missing.mjs";
import { names } from "./stories/names.mjs";
import { onCall } from "./stories/oncall.mjs";
import { proposals } from "./stories/proposals.mjs";
import { provider } from "./stories/provider.mjs";
import { mesh as mates, via } from "./stories/mesh.mjs";
import { readiness } from "./stories/readiness.mjs";
import { register } from "./stories/register.mjs";
import { removal } from "./stories/removal.mjs";
import { reports } from "./stories/reports.mjs";
import { people } from "./stories/people.mjs";
import { recordings, recordingsOffboarding } from "./stories/recordings.mjs";
import { resume } from "./stories/resume.mjs";
import { scripts } from "./stories/scripts.mjs";
import { sensors } from "./stories/sensors.mjs";
import { sights } from "./stories/sights.mjs";
import { sites } from "./stories/sites.mjs";
import { sweep } from "./stories/sweep.mjs";
import { tickets } from "./stories/tickets.mjs";
import { vms } from "./stories/vms.mjs";
import { watching } from "./stories/watching.mjs";
import { rescue } from "./stories/rescue.mjs";
import { typing } from "./stories/typing.mjs";
import { unattended } from "./stories/unattended.mjs";
import { wayland } from "./stories/wayland.mjs";
import { week } from "./stories/week.mjs";
import { notepad } from "./stories/windows.mjs";
import { work } from "./stories/work.mjs";
import { oneBrowser, Story } from "./story.mjs";

// Meshes that others bring: test/lab one where machines cannot meet directly,
// test/wine one with Windows.
const elsewhere = { via, rescue, notepad, ...quickSupportInLab };
const stories = { ...look, ...work, ...desktop, ...wayland, ...typing, ...unattended, ...clips, ...hands, ...harm, ...sights, ...govern, ...honest, ...mates, ...edges, ...begin, ...german, ...resume, ...echo, ...recordings, ...watching, ...forwards, ...files, ...firefox, ...fleet, ...alerting, ...sites, ...jobs, ...scripts, ...agentless, ...sensors, ...vms, ...tickets, ...customers, ...week, ...day, ...again, ...sweep, ...lines, ...provider, ...boundaries, ...names, ...reports, ...readiness, ...matrix, ...people, ...forms, ...edits, ...removal, ...missing, ...proposals, ...crisis, ...due, ...register, ...loans, ...continuity, ...backups, ...everyday, ...recordingsOffboarding, ...quickSupport, ...onCall };

const bin = resolve(process.env.WARREN_BIN ?? "../../bin/warren");
// No story depends on this machine's updates.
process.env.APT_CONFIG = resolve("../../scripts/testdata/apt.conf");
const only = process.argv.slice(2);
const known = { ...stories, ...elsewhere };
const unknown = only.filter((name) => !Object.hasOwn(known, name));
if (unknown.length > 0) {
	console.error(`e2e: there is no story ${unknown.join(", ")}; these there are: ${Object.keys(known).sort().join(", ")}`);
	process.exit(2);
}
const limit = 180 * 60_000;
const children = [];
let story;

function end() {
	for (const c of [...children.splice(0), ...(story?.children ?? [])]) {
		if (c.exitCode === null) {
			c.kill("SIGTERM");
		}
	}
}

/** The stories that make a mesh of their own. */
const alone = ["first", "week", "day", "again", "sweep", "lines", "provider", "boundaries", "names", "forms", "edits", "removal", "missing", "proposals", "assist", "assistOutages", "phones", "oncall"];

/** These tests get a new demo mesh, because earlier ones leave customers and rows in the register. */
const needNewMesh = ["readiness", "continuity"];

async function demo() {
	if (only.length > 0 && only.every((name) => alone.includes(name))) {
		return undefined;
	}
	if (process.env.WARREN_E2E_STATE) {
		return { state: process.env.WARREN_E2E_STATE, dir: dirname(process.env.WARREN_E2E_STATE), stop: async () => {} };
	}
	const dir = mkdtempSync(join(tmpdir(), "warren-demo-"));
	const child = spawn(bin, ["demo", "--devices", "4", "--dir", dir], { stdio: ["ignore", "pipe", "pipe"] });
	children.push(child);
	let said = "";
	for (const s of [child.stdout, child.stderr]) {
		s.on("data", (d) => {
			said += d;
		});
	}
	const gone = new Promise((done) => child.on("exit", done));
	const until = Date.now() + 180_000;
	while (Date.now() < until && child.exitCode === null) {
		const env = spawnSync(bin, ["demo", "env", "--dir", dir, "--json"], { encoding: "utf8" });
		if (env.status === 0 && said.includes("machines are up")) {
			const state = JSON.parse(env.stdout).WARREN_STATE;
			const status = spawnSync(bin, ["--state", state, "status", "--json"], { encoding: "utf8" });
			if (status.status === 0) {
				const s = JSON.parse(status.stdout);
				if (s.ready && s.peers_online === s.peers_total && s.peers_total >= 7) {
					return {
						state,
						dir,
						stop: async () => {
							child.kill("SIGTERM");
							await gone;
							rmSync(dir, { recursive: true, force: true });
						},
					};
				}
			}
		}
		await new Promise((done) => setTimeout(done, 500));
	}
	throw new Error(`the demo mesh did not come up:\n${said}`);
}

const watchdog = setTimeout(() => {
	console.error(`e2e: not done after ${limit / 60_000} minutes`);
	end();
	process.exit(1);
}, limit);
watchdog.unref();
for (const s of ["SIGINT", "SIGTERM"]) {
	process.on(s, () => {
		end();
		process.exit(130);
	});
}

let mesh;
const browser = oneBrowser();
const failed = [];
try {
	mesh = await demo();
	const told = only.length === 0 ? stories : Object.fromEntries(only.map((name) => [name, known[name]]));
	for (const [name, tell] of Object.entries(told)) {
		if (story && needNewMesh.includes(name)) {
			await mesh.stop();
			mesh = await demo();
		}
		story = new Story({ name, bin, mesh, browser });
		const began = Date.now();
		try {
			await tell(story);
			story.complain();
			console.log(`ok    ${name} (${((Date.now() - began) / 1000).toFixed(1)} s)${story.figures()}`);
		} catch (e) {
			failed.push(name);
			console.log(`FAIL  ${name}: ${e instanceof Error ? (e.stack ?? e.message) : e}`);
			await story.lastLook();
		} finally {
			await story.close();
		}
	}
} catch (e) {
	failed.push("setup");
	console.error(e);
} finally {
	await browser.close();
	await mesh?.stop();
	end();
}
console.log(failed.length === 0 ? "e2e: all stories hold" : `e2e: failed: ${failed.join(", ")}`);
process.exit(failed.length === 0 ? 0 : 1);
