// A device's web page, and port forwards on the sessions page.
import { once } from "node:events";
import { createServer } from "node:http";
import { watched } from "../screen.mjs";
import { assert, until, visible } from "../story.mjs";

const answers = (url) => fetch(url).then((r) => r.ok, () => false);

export const forwards = {
	async forwards(s) {
		const requests = [];
		const server = createServer((request, response) => {
			requests.push(request.headers);
			response.writeHead(200, { "Content-Type": "text/html", "Set-Cookie": "printer=1" }).end("<h1>Toner is low</h1>");
		}).listen(0, "127.0.0.1");
		s.endings.push(() => server.close());
		await once(server, "listening");
		const { port } = server.address();
		const device = await watched(s, { name: "" }, "till-21");
		const page = await s.enter();
		const context = page.context();
		const hosts = ["localhost", "127.0.0.1"];
		await context.addCookies(hosts.map((domain) => ({ name: "mine", value: "1", domain, path: "/" })));

		await s.go(page, "#/devices/till-21/facts");
		await page.getByRole("button", { name: "Open web page" }).click();
		const dialog = page.getByRole("dialog");
		const visit = async (name) => {
			const [tab] = await Promise.all([context.waitForEvent("page"), dialog.getByRole("button", { name, exact: true }).click()]);
			await visible(tab, "Toner is low");
			const has = await tab.evaluate(() => JSON.stringify([opener !== null, sessionStorage.length, document.referrer, document.cookie]));
			assert(has === '[false,0,"","printer=1"]', `the device's page has ${has}`);
			await tab.close();
			return tab.url();
		};
		await dialog.getByLabel("Port", { exact: true }).fill("70000");
		assert((await dialog.locator("input:invalid").count()) === 1, "70000 is taken for a port");
		await dialog.getByLabel("Port", { exact: true }).fill(String(port));
		const url = await visit("Open");
		assert(!hosts.includes(new URL(url).hostname), `the page shares the console's host: ${url}`);
		assert(!requests.some((h) => h.cookie?.includes("mine") || h.referer?.includes("localhost")), "the device heard of the console");
		await dialog.getByRole("table").waitFor();
		await s.show(page, "web-page");
		for (const more of await dialog.getByRole("button", { name: /more/ }).all()) {
			await more.click();
		}
		assert((await visit(`Open ${port}`)) === url, "the same port got a second forward");
		const kept = await s.freePort();
		await dialog.getByLabel("Port", { exact: true }).fill(String(kept));
		await page.keyboard.press("Enter");
		await dialog.getByRole("alert").getByText(`:${kept}`).first().waitFor();
		await s.picture(page, "web-page-closed-port");
		await page.keyboard.press("Escape");

		s.warren("forward", "till-21", `${kept}:localhost:${port}`, "--keep");
		await s.go(page, "#/sessions");
		const row = (text) => page.getByRole("row").filter({ hasText: text });
		const end = async (text) => {
			await row(text).getByRole("button", { name: "End" }).click();
			await dialog.getByRole("button", { name: "End" }).click();
			await dialog.waitFor({ state: "detached" });
			await row(text).waitFor({ state: "detached" });
		};
		await row("across restarts").getByText(`:${kept} here → localhost:${port} on the device`).waitFor();
		await s.show(page, "sessions-forwards");
		assert(await answers(url), "the page is not forwarded");
		await end("while the web page is in use");
		await until("its port is closed", async () => !(await answers(url)));

		// A lasting one waits for its device, and can be ended meanwhile.
		device.node.kill("SIGTERM");
		await row("across restarts").getByText("waiting", { exact: true }).waitFor();
		await s.axe(page, "a forward that waits");
		await s.picture(page, "sessions-forward-waiting");
		await end("across restarts");
	},
};
