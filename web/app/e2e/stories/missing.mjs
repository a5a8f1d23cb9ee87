// Each source of knowledge is taken away in turn from a mesh that has problems, and nothing may look
// better for it. The machines are all this one, which has to be Debian 12 for the made-up feed.
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { enrol, json, startNode } from "../outside.mjs";
import { assert, finding, until } from "../story.mjs";

const cve = "CVE-2030-0001";
const unknown = "unknown";
/** How long a missing source is watched, in milliseconds: long enough for the alert rules to be evaluated again. */
const watchTime = 40_000;

function writeFeeds(dir) {
	const now = new Date().toISOString();
	const ranges = [{ type: "ECOSYSTEM", events: [{ introduced: "0" }, { fixed: "99" }] }];
	const record = { id: `DEBIAN-${cve}`, modified: now, upstream: [cve], affected: [{ package: { ecosystem: "Debian:12", name: "glibc" }, ranges }] };
	writeFileSync(join(dir, "record.json"), JSON.stringify(record));
	execFileSync("zip", ["-q", "debian.zip", "record.json"], { cwd: dir });
	writeFileSync(join(dir, "kev.json"), JSON.stringify({ dateReleased: now, count: 1, vulnerabilities: [{ cveID: cve }] }));
	return [join(dir, "debian.zip"), join(dir, "kev.json")];
}

async function stop(node) {
	node.process.kill("SIGTERM");
	await once(node.process, "exit");
}

/** The machine web has an exploited vulnerability, a partial backup and a ticket. */
async function meshWithProblems(s) {
	const state = s.folder();
	const dir = dirname(state);
	s.warrenIn(state, "init", "--name", "home", "--node", "hq");
	const hq = await startNode(s, state, []);
	const anna = await enrol(s, hq, "anna", ["--role", "technician", "--admin"]);
	const nas = await enrol(s, hq, "nas", []);
	const web = await enrol(s, hq, "web", ["--tag", "server"]);
	const warren = (...args) => s.warrenIn(anna.state, ...args);

	const hook = { status: 200 };
	const server = createServer((_, response) => response.writeHead(hook.status).end()).listen(0, "127.0.0.1");
	s.endings.push(() => server.close().closeAllConnections());
	await once(server, "listening");
	await until("anna knows web", () => warren("device", "web"));
	warren("alerts", "notify", "add", "webhook", "chat", "--secret-file", s.file(`http://127.0.0.1:${server.address().port}/`));

	mkdirSync(join(dir, "data"));
	writeFileSync(join(dir, "data", "letter.txt"), "Dear Sirs");
	warren("patches", "feeds", "import", ...writeFeeds(dir));
	warren("tickets", "open", "The printer is on fire", "--device", "web");
	warren("snapshots", "stores", "add", "nas", "--on", "nas", "--dir", join(dir, "store"));
	warren("snapshots", "plans", "add", "files", "web", "--store", "nas", "--path", join(dir, "data"), "--path", join(dir, "absent"));
	await until("the backup is partial", () => {
		try {
			warren("snapshots", "take", "web");
		} catch {
			// A partial backup ends with 1.
		}
		return json(s, anna.state, "snapshots")[0].state === "partial";
	});
	return { hq, anna, nas, web, hook };
}

/** Each figure counts problems, or is unknown. So is that of a command which fails. */
function figuresOf(s, anna, page) {
	const ask = (...args) => json(s, anna.state, ...args);
	const tile = (what) => async () => {
		const text = await page.locator(".work .tile").filter({ hasText: what }).locator(".big").innerText();
		return /^\d+$/.test(text) ? Number(text) : unknown;
	};
	const exposure = () => ask("patches", "vulnerabilities", "web").machines[0];
	const firing = (name) => () => ask("alerts").filter((a) => a.name === name && a.state === "firing" && a.devices.includes("web")).length;
	const isNotFound = (query) => () => (ask("devices", query).some((d) => d.name === "web") ? 0 : 1);
	const verdict = () => ask("report", "summary", "web", "--month", new Date().toISOString().slice(0, 7)).summary;
	const isInVerdict = (topic) => () => (topic.test(verdict()) ? 1 : 0);
	return {
		"the tile Alerts": tile("Alerts"),
		"the tile Open tickets": tile("Open tickets"),
		"the tile Failed backups": tile("Failed backups"),
		"open vulnerabilities": () => exposure().open ?? unknown,
		"exploited vulnerabilities": () => exposure().exploited ?? unknown,
		"the alert of the vulnerability": firing("VulnerabilityExploited"),
		"backups that are not ok": () => ask("snapshots").filter((b) => b.state !== "ok").length,
		"open tickets": () => ask("tickets").length,
		"the search for machines without the CVE": isNotFound(`!("${cve}" in device.cves)`),
		"the search for machines without the package": isNotFound('!("libc6" in device.packages)'),
		"the verdict": () => (/ran reliably/.test(verdict()) ? 0 : 1),
		"vulnerabilities in the verdict": isInVerdict(/vulnerabilit/i),
		"backups in the verdict": isInVerdict(/backup/i),
	};
}

async function readAll(figures) {
	const values = {};
	for (const [name, read] of Object.entries(figures)) {
		values[name] = await Promise.resolve().then(read).catch(() => unknown);
	}
	return values;
}

/** Each source is taken away by a function, which returns the one that brings it back. */
function sourcesOf(s, { hq, anna, nas, web, hook }, page) {
	const withoutFolder = async (...path) => {
		const folder = join(hq.state, "fleet", ...path);
		const aside = s.folder();
		await stop(hq);
		renameSync(folder, aside);
		await hq.up();
		return async () => {
			await stop(hq);
			rmSync(folder, { recursive: true, force: true });
			renameSync(aside, folder);
			await hq.up();
		};
	};
	const withoutNode = async (node) => {
		await stop(node);
		return () => node.up();
	};
	return {
		feed: () => withoutFolder("feeds"),
		async inventory() {
			const { id } = json(s, anna.state, "device", "web");
			const startWeb = await withoutNode(web);
			const putBack = await withoutFolder("catalog", id);
			return () => putBack().then(startWeb);
		},
		async receiver() {
			hook.status = 500;
			s.warrenIn(anna.state, "searches", "save", "is-web", 'device.name == "web"', "--alert", "critical");
			await finding(page, /chat/, 300_000);
			return () => {
				hook.status = 200;
			};
		},
		store: () => withoutNode(nas),
		controller: () => withoutNode(hq),
	};
}

export const missing = {
	async missing(s) {
		const mesh = await meshWithProblems(s);
		const page = await s.enter({}, mesh.anna.state);
		const figures = figuresOf(s, mesh.anna, page);

		for (const [source, takeAway] of Object.entries(sourcesOf(s, mesh, page))) {
			await until(
				"every figure shows a problem",
				async () => {
					const values = await readAll(figures);
					assert(Object.values(values).every((value) => value >= 1), JSON.stringify(values));
					return true;
				},
				300_000,
			);
			const bringBack = await takeAway();

			// Counts above 1 may fall by themselves, as when a stopped machine is back.
			const better = new Set();
			for (const end = Date.now() + watchTime; Date.now() < end; await page.waitForTimeout(2000)) {
				for (const [name, value] of Object.entries(await readAll(figures))) {
					if (value === 0) {
						better.add(name);
					}
				}
			}
			if (better.size > 0) {
				s.wrong.push(`without the ${source}, these show no problem: ${[...better].join(", ")}`);
			}
			await bringBack();
		}
	},
};
