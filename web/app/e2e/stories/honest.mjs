// The console says what is so: what is wrong first, and a green tick only where nothing is.
import { fakeExpired } from "../fake.mjs";
import { joined } from "../screen.mjs";
import { assert, desktop, finding, navigate, phone, until, visible } from "../story.mjs";

const headline = (page) => page.locator(".health h1");
const problems = (s) => JSON.parse(s.warren("status", "--json")).problems;

/** Somebody who joined as a technician without the admin role, from a machine of their own. */
async function helper(s, name) {
	const console = `127.0.0.1:${await s.freePort()}`;
	const { state } = await joined(s, name, "", ["--role", "technician"], ["--console", console]);
	await until("the node is ready", () => JSON.parse(s.warrenIn(state, "status", "--json")).ready, 60_000);
	return state;
}

export const honest = {
	async dead(s) {
		const page = await s.enter();
		await headline(page).waitFor();
		s.warren("demo", "stop", "kiosk-2", "--dir", s.mesh.dir);
		try {
			await headline(page).getByText("kiosk-2 is offline").waitFor({ timeout: 90_000 });
			assert((await page.locator(".health .sign.ok").count()) === 0, "a green tick beside a dead machine");
			const found = problems(s).find((p) => p.target === "kiosk-2");
			assert(found?.code === "device-offline" && found.severity === "warning" && found.since !== "", `status has ${JSON.stringify(found)}`);
			await s.show(page, "overview-offline");
			await s.go(page, "#/devices");
			await page.getByRole("button", { name: "Offline" }).click();
			const rows = page.locator(".grid-row");
			await until("offline ones only", async () => (await rows.count()) > 0 && (await rows.filter({ hasNotText: "offline" }).count()) === 0);
			await rows.filter({ hasText: "kiosk-2" }).waitFor();
		} finally {
			s.warren("demo", "start", "kiosk-2", "--dir", s.mesh.dir);
		}
		await s.go(page, "#/overview");
		await headline(page).getByText("kiosk-2 is offline").waitFor({ state: "detached", timeout: 90_000 });
	},

	async renewal(s) {
		const name = "spare-laptop-from-the-drawer-in-the-second-floor-office";
		const page = await s.enter();
		await fakeExpired(page, name);
		await page.reload();
		await s.go(page, `#/devices/${name}/facts`);
		await visible(page, `warren approve ${name}`);
		await s.show(page, "device-expired");
		assert((await page.getByText("No grant in the policy").count()) === 0, "the page blames the policy");
	},

	async outage(s) {
		const page = await s.enter();
		await s.go(page, "#/audit");
		await page.locator(".grid-row").first().waitFor();
		s.warren("demo", "stop", "controllers", "--dir", s.mesh.dir);
		try {
			// What was known stays, with its age and the reason.
			await visible(page, "None of the 3 controllers is responding.");
			await visible(page, "Last updated");
			assert((await page.locator(".grid-row").count()) > 0, "what was known is gone");
			await s.show(page, "audit-outage");
			await s.go(page, "#/overview");
			await headline(page).getByText("None of the 3 controllers is responding").waitFor();
			await visible(page, "Connections, terminals and desktops still work");
			assert((await page.locator(".health .sign.ok").count()) === 0, "a green tick without a controller");
			assert(problems(s)[0]?.code === "no-controller", "status does not say it first");
			await visible(page, /^The other \d checks passed$/);
			await visible(page, "Last updated");
			await finding(page, "Alerts cannot be checked");
			await s.show(page, "overview-outage");
			await s.go(page, "#/devices/kiosk-1");
			await visible(page, "Inventory and history are not available");
			await page.getByRole("tab", { name: "Live" }).click();
			await page.locator(".grid-row").first().waitFor();

			await s.go(page, "#/mesh");
			await page.getByRole("cell", { name: "hq-1" }).first().waitFor();
			assert((await page.getByText("leader", { exact: true }).count()) === 0, "a dead controller leads");
			await s.show(page, "mesh-outage");

			// Whoever comes now reads why there is nothing, and waits at no grey bars.
			await page.reload();
			await s.go(page, "#/invites");
			await visible(page, "This appears as soon as a controller answers.");
			await until("no grey bars", async () => (await page.locator(".skeleton").count()) === 0);
			await s.show(page, "invites-outage");
		} finally {
			s.warren("demo", "start", "controllers", "--dir", s.mesh.dir);
		}
		await page.getByText("No pending requests").waitFor({ timeout: 120_000 });
		await s.go(page, "#/overview");
		await headline(page).getByText("None of the 3").waitFor({ state: "detached", timeout: 120_000 });
	},

	async helper(s) {
		const state = await helper(s, "ines-pc");
		// Somebody waits, which only admins can do something about.
		const { link } = JSON.parse(s.warren("invite", "--json"));
		s.warrenIn(s.folder(), "join", link, "--yes", "--no-wait", "--name", "till-8");
		const page = await s.enter({}, state);
		await headline(page).waitFor();
		await page.getByRole("heading", { name: "Your access" }).waitFor();
		await visible(page, "You have no access yet");
		await until("nothing loads", async () => (await page.locator(".skeleton").count()) === 0);
		assert((await page.getByRole("alert").count()) === 0, "something is refused on the first page");
		for (const name of ["Approve", "Revoke"]) {
			assert((await page.getByRole("button", { name }).count()) === 0, `a helper is offered: ${name}`);
		}
		await navigate(page, "Administration", "Mesh");
		assert((await page.getByRole("link", { name: "Audit log" }).count()) === 0, "a helper is sent to the log");
		await s.go(page, "#/audit");
		await visible(page, "Only admins can read the audit log");
		await s.go(page, "#/invites");
		await visible(page, "Waiting for an admin's approval");
		await visible(page, "till-8");
		assert((await page.getByRole("button", { name: "Approve" }).count()) === 0, "a helper is told to approve");
		// What is offered for an invite is not refused.
		await s.go(page, "#/invites?make=technician");
		await page.getByLabel("Tags").fill("till");
		assert((await page.getByRole("dialog").getByRole("radio").count()) === 0, "a helper is offered other invites than for devices");
		await page.getByRole("dialog").getByRole("button", { name: "Create invite" }).click();
		await page.locator("[data-link]").waitFor();
		await page.getByRole("button", { name: "Done" }).click();
		s.warren("reject", "till-8", "--yes");
		await s.go(page, "#/alerts");
		await visible(page, "You cannot see any device's alerts");
		await visible(page, /Not included: \d+ devices/);
		await s.go(page, "#/overview");
		await page.getByRole("link", { name: /Alerts.*no access/ }).waitFor();
		assert((await page.locator(".health .sign.ok").count()) === 0, "a green tick for machines that may not be read");
		await s.show(page, "overview-helper");

		// What may not be reached is not "offline", and the grant that would change it is there.
		await s.go(page, "#/devices");
		const row = page.locator(".grid-row").filter({ hasText: "kiosk-1" });
		await row.getByText("no access").waitFor();
		await s.show(page, "devices-helper", (p) => p.locator(".grid-row").first().waitFor());
		const seen = JSON.parse(s.warrenIn(state, "devices", "--json")).find((d) => d.name === "kiosk-1");
		assert(seen.state === "no-access", `devices --json says ${seen.state}`);
		await s.go(page, "#/devices/kiosk-1");
		await visible(page, "You have no access to this machine");
		await page.locator(".note-box .command code").getByText("kiosk-1").waitFor();
		await visible(page, "You cannot see this machine's inventory");
		await s.show(page, "device-no-access");
		s.warren("revoke", "ines-pc", "--reason", "the story ends", "--yes");
	},

	/** What was cut off, or said thrice. */
	async small(s) {
		const page = await s.enter();
		await s.go(page, "#/invites?make");
		const dialog = page.getByRole("dialog");
		await dialog.waitFor();
		const over = () =>
			dialog.locator(".radio-row label").evaluateAll((all) => all.filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.textContent));
		for (const size of [desktop, phone]) {
			await page.setViewportSize(size);
			assert((await over()).length === 0, `at ${size.width} pixels too wide: ${await over()}`);
		}
		await page.setViewportSize(phone);

		await s.go(page, "#/audit");
		const admitted = page.locator(".grid-row").filter({ hasText: "machine joined" }).first();
		await admitted.getByText(/ by /).waitFor();
		await page.setViewportSize(desktop);

		const start = Date.now() - 1000;
		s.warren("shell", "kiosk-1", "-n", "--", "true");
		await s.go(page, "#/sessions/history");
		const rows = page.locator(".grid-row");
		const began = (n) => rows.nth(n).locator("time").getAttribute("datetime");
		await until("a row for the first session", async () => Date.parse(await began(0)) >= start, 60_000);
		const before = await began(0);
		s.warren("shell", "kiosk-1", "-n", "--", "true");
		await until("a row for the new session", async () => (await began(0)) !== before, 60_000);
		await until("it has ended", async () => /\d:\d\d/.test(await rows.first().innerText()), 60_000);
		assert((await began(1)) === before, "a session has several rows");
		await s.show(page, "history", (p) => p.locator(".grid-row").first().waitFor());

		await s.go(page, "#/devices/kiosk-1/facts");
		await page.getByText(/^until \d+ \w+ 20\d\d/).waitFor();

		for (const [locale, last] of [["en-GB", "Edit or revoke"], ["de-DE", "Bearbeiten oder sperren"]]) {
			const narrow = await s.enter({ locale, viewport: phone });
			await s.go(narrow, "#/devices/kiosk-1/facts");
			await narrow.getByRole("button", { name: last }).waitFor();
			await narrow.getByRole("button", { name: "Terminal", exact: true }).waitFor();
			await narrow.getByRole("button", { name: /^A[ck]tion/ }).waitFor();
			const all = await narrow.locator(".page-head button").evaluateAll((buttons) => buttons.map((b) => ({ name: b.innerText, top: b.offsetTop })));
			assert(all[0].name === "Terminal" && all.length === 5 && [0, 2].every((i) => all[i].top === all[i + 1].top), `on a phone: ${JSON.stringify(all)}`);
		}
	},
};
