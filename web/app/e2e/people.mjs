// The tour with four kinds of people at its consoles.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { enrol, json } from "./outside.mjs";
import { until } from "./story.mjs";
import { startTour } from "./tour.mjs";

/**
 * Starts the tour, and makes it the story's mesh. Returns the state folders of an admin, of the manager of
 * the dental practice, who has no grant, of a technician with full access there, and of its auditor.
 */
export async function tourWithPeople(s) {
	const dir = s.folder();
	const tour = startTour(s.bin, dir);
	s.children.push(tour.process);
	await tour.ready();
	const admin = join(dir, "anna-laptop");
	s.mesh = { state: admin, dir };

	const [cem, dora] = [await enrol(s, s.mesh, "cem", ["--role", "technician"]), await enrol(s, s.mesh, "dora", ["--role", "technician"])];
	s.warren("technicians", "grant", "cem", "--on", "customer:harbour", "--verb", "*", "--user", "*", "--user", "root", "--register", "write", "--yes");
	s.warren("technicians", "grant", "dora", "--on", "customer:harbour", "--monitor", "read", "--register", "read", "--yes");
	for (const { state } of [cem, dora]) {
		writeFileSync(join(state, "demo"), ""); // so it refuses actions, as the tour's own machines do
		await until("the grant is in force", () => json(s, state, "devices").some((d) => d.name === "xray-pc" && d.online));
	}
	return { admin, manager: join(dir, "ben-laptop"), technician: cem.state, auditor: dora.state };
}
