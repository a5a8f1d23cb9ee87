// Crisis mode: the banner on every page, its countdown, and the job that waits.
import { assert, until, visible } from "../story.mjs";
import { inGerman, row } from "./sensors.mjs";

/** Without controllers, the page does not pass for one that knows of no crisis. */
async function outage(s, page) {
	const line = page.getByText("it is not known whether there is a crisis");
	assert((await line.count()) === 0, "the crisis is unknown although controllers answer");
	s.warren("demo", "stop", "controllers", "--dir", s.mesh.dir);
	try {
		await line.waitFor();
		await s.show(page, "crisis-unknown");
	} finally {
		s.warren("demo", "start", "controllers", "--dir", s.mesh.dir);
	}
	await line.waitFor({ state: "detached" });
}

export const crisis = {
	async crisis(s) {
		const create = (name, ...more) => s.warren("job", "create", "true", "--yes", "--name", name, ...more, "--", "true").trim();
		s.warren("crisis", "start", "--reason", "Flood <b>Bern</b>", "--until", "48h");
		let ended = false;
		const end = () => ended || ((ended = true), s.warren("crisis", "end", "--yes"));
		const [urgent, usual] = [create("openssl", "--at", "1h"), create("wallpaper", "--at", "1h", "--undo", new URL("crisis.mjs", import.meta.url).pathname)];
		const pending = [urgent, usual];
		const cancel = () => pending.splice(0).forEach((id) => s.warren("job", "cancel", id));
		s.endings.push(end, cancel);
		s.warren("crisis", "essential", "openssl", "--by", "6h");

		const page = await s.enter();
		const banner = page.getByRole("region", { name: "Crisis" });
		for (const where of ["devices", "alerts", `jobs/${usual}`]) {
			await s.go(page, `#/${where}`);
			await banner.getByText("Flood <b>Bern</b>").waitFor();
		}
		await visible(page, "a crisis holds it back");
		await visible(page, "Runs on a machine that is out of reach for 2 min");
		const first = await banner.getByRole("timer").textContent();
		assert(/^5:5\d:\d\d left$/.test(first), `the countdown says ${first}`);
		await until("the deadline counts down", async () => (await banner.getByRole("timer").textContent()) < first);
		await s.show(page, "crisis");
		await s.go(page, "#/jobs");
		await visible(row(page, "wallpaper"), "waiting (crisis)");
		await row(page, "openssl").getByText("waiting", { exact: true }).waitFor();
		await banner.getByRole("link", { name: "openssl" }).click();
		await page.waitForURL(new RegExp(`#/jobs/${urgent}`));

		s.warren("crisis", "essential", "openssl", "--by", "2s");
		await banner.getByText("overdue by").waitFor({ timeout: 30_000 });
		await inGerman(s, { alerts: ".crises" });
		end();
		await banner.waitFor({ state: "detached", timeout: 30_000 });
		cancel();
		await outage(s, page);
	},
};
