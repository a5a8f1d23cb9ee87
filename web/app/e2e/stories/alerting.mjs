// The forms of the Alerts page: receivers and routes, thresholds, and recurring maintenance.
import { once } from "node:events";
import { createServer } from "node:http";
import { assert, visible } from "../story.mjs";

const button = (within, name) => within.getByRole("button", { name, exact: true });
const dialog = (page) => page.getByRole("dialog");
const field = (page, label) => dialog(page).getByLabel(label, { exact: true });
const item = (page, text) => page.getByRole("listitem").filter({ hasText: text });

async function sign(page) {
	await button(dialog(page), "Sign and save").click();
	await dialog(page).waitFor({ state: "detached" });
}

async function review(page, text) {
	await button(dialog(page), "Review").click();
	await page.locator(".cm-changedLine, .cm-deletedChunk").filter({ hasText: text }).first().waitFor();
}

async function receivers(s, page) {
	const got = [];
	const server = createServer(async (request, answer) => {
		// The receiver also gets the alerts that earlier tests have left.
		if ((await request.toArray()).join("").includes("TestNotification")) {
			got.push(`${request.url} ${request.headers.authorization}`);
		}
		answer.writeHead(200, { connection: "close" }).end();
	});
	await once(server.listen(0, "127.0.0.1"), "listening");
	s.endings.push(() => server.close());
	const address = `http://127.0.0.1:${server.address().port}`;
	s.warren("alerts", "notify", "apply", s.file(`receivers:\n  # Opens a ticket.\n  - name: tickets\n    webhook: ${address}/hunter2\n    token: swordfish\n`));
	await s.go(page, "#/alerts/receivers");

	await button(item(page, "tickets"), "Change").click();
	await field(page, "URL").fill(`${address}/elsewhere`);
	await button(dialog(page), "Review").click();
	await visible(page, "the hidden token was given for another server");
	await field(page, "URL").fill("");
	await field(page, "Name").fill("helpdesk");
	await s.show(page, "receiver-form");
	await review(page, "helpdesk");
	await s.show(page, "receiver-change");
	await sign(page);
	await button(item(page, "helpdesk"), "Send test").click();
	await visible(page, "Test notification delivered to helpdesk");
	assert(got.join() === "/hunter2 Bearer swordfish", `the renamed receiver got ${got}`);

	await button(page, "Add a receiver").click();
	await field(page, "Name").fill("office");
	await field(page, "Mail addresses").fill("ann@example.com, bob@example.com");
	await field(page, "Mail server").fill(address.replace("http://", ""));
	await field(page, "Sender's address").fill("warren@example.com");
	await field(page, "critical").check();
	await review(page, "bob@example.com");
	await sign(page);
	await button(page, "Add a route").click();
	await field(page, "helpdesk").check();
	await field(page, "Days").selectOption("mon-fri");
	await s.show(page, "route-form");
	await review(page, "mon-fri");
	await sign(page);
	await page.getByRole("row").filter({ hasText: "Monday to Friday" }).waitFor();
	await s.show(page, "routes");

	await button(page, "Mail server and heartbeat").click();
	await field(page, "Reply-To of ticket mail (optional)").fill("help@example.com");
	await field(page, "Footer of ticket mail (optional)").fill("Example IT\nPhone 555 0100");
	await review(page, "Phone 555 0100");
	await sign(page);
	await button(page, "Add a receiver").click();
	await field(page, "Name").fill("queue");
	await field(page, "Mail addresses").fill("help@example.com");
	await field(page, "It gets").selectOption("true");
	await s.show(page, "ticket-receiver-form");
	await review(page, "tickets_since");
	await sign(page);
	await page.getByRole("row").filter({ hasText: "every ticket" }).waitFor();
	s.warren("alerts", "notify", "add", "mail", "astray", "ann@example.com", "--site", "Atlantis");
	await page.reload();
	await item(page, "astray").getByText("A route can never match").waitFor();
	await s.show(page, "dead-route");

	await button(item(page, "office"), "Remove").click();
	await review(page, "office");
	await sign(page);
	const text = s.warren("alerts", "notify", "show");
	assert(text.includes("# Opens a ticket.") && !/hunter2|swordfish|office/.test(text), `the file is ${text}`);
	s.warren("alerts", "notify", "reset", "--yes");
}

async function thresholds(s, page) {
	await s.go(page, "#/alerts/thresholds");
	await button(item(page, "DiskFull"), "Adjust").click();
	await field(page, "For").selectOption("site");
	await field(page, "Site").selectOption({ index: 1 });
	await field(page, "Threshold").fill("99");
	await visible(page, "not adjusted → 99 %");
	await s.show(page, "threshold-form");
	await sign(page);
	await button(item(page, "NewListener"), "Adjust").click();
	await visible(page, "Everything: not adjusted → off");
	await sign(page);
	await button(page, "Everything: off").waitFor();
	await s.show(page, "thresholds");
	await s.go(page, "#/alerts");
	await visible(page, "Switched off for some or all devices: NewListener.");
	await s.go(page, "#/alerts/thresholds");
	for (const name of [/: 99 %/, /Everything: off/]) {
		await page.getByRole("button", { name }).click();
		await field(page, "Setting").selectOption("");
		await visible(page, "→ not adjusted");
		await sign(page);
	}
}

async function recurring(s, page) {
	await button(page, "Plan maintenance").click();
	await field(page, "Devices").fill("desk");
	await field(page, "Repeat on a schedule").check();
	await field(page, "Time zone").selectOption("Europe/Berlin");
	await visible(page, "The next window:");
	await s.show(page, "maintenance-recurring");
	await sign(page);
	await button(item(page, "(Europe/Berlin)"), "End now").click();
	await item(page, "(Europe/Berlin)").waitFor({ state: "detached" });
}

export const alerting = {
	async alerting(s) {
		const page = await s.enter({ reducedMotion: "reduce" });
		for (const part of [receivers, thresholds, recurring]) {
			await part(s, page);
		}
	},
};
