// A night on call, on Chromium's emulation of a phone and with its virtual authenticator.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { json as readJSON } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { addAuthenticator, android, browserFor, button, json, loadsAtMost, pageIn, publishedMesh } from "../outside.mjs";
import { assert, phone, rows, until, visible } from "../story.mjs";

const summary = "The nightly export of the accounting database has not finished";
const rules = `groups:\n  - name: own\n    rules:\n      - alert: ExportLate\n        expr: warren_up{device="hq"} == 1\n        annotations: {summary: ${summary}}\n`;

async function show(s, page, name) {
	await s.show(page, name);
	await page.setViewportSize(phone);
}

const open = (page, title) => page.getByRole("navigation").getByRole("link", { name: title }).tap();

/** Raises an alert, and returns the links in its notifications as they arrive. */
async function raiseAlert(s, state, url) {
	const links = [];
	const server = createServer((request, response) => {
		void readJSON(request).then(({ alerts }) => {
			links.push(...alerts.filter((alert) => alert.labels.alertname === "ExportLate").map((alert) => alert.generatorURL));
			response.end();
		});
	});
	await once(server.listen(0, "127.0.0.1"), "listening");
	s.endings.push(() => server.close());
	s.warrenIn(state, "alerts", "notify", "apply", s.file(`receivers:\n  - name: anna\n    webhook: http://127.0.0.1:${server.address().port}/\n    console: ${url}\nroutes:\n  - to: [anna]\n`), "--yes");
	s.warrenIn(state, "alerts", "rules", "apply", s.file(rules), "--yes");
	return links;
}

async function typeByTouch(s, page, devtools) {
	const line = page.getByLabel("Command line");
	const file = s.file("");
	await button(page, "New terminal").tap();
	await page.getByRole("tab", { name: /open ?hq/ }).waitFor();
	await line.fill("echo $((6*7))-ready; sleep 600");
	await button(page, "Enter").tap();
	await rows(page).getByText("42-ready").waitFor();
	await button(page, "Ctrl").tap();
	await show(s, page, "oncall-terminal");
	await button(page, "^C").tap();
	await rows(page).getByText("^C").waitFor();

	// Android's keyboard composes and corrects a word before it commits it. Tab completes the path.
	await line.tap();
	for (const text of ["e", "ecj", "echo"]) {
		await devtools.send("Input.imeSetComposition", { text, selectionStart: text.length, selectionEnd: text.length });
	}
	await devtools.send("Input.insertText", { text: "echo once >> " });
	await devtools.send("Input.imeSetComposition", { text: file.slice(0, -4), selectionStart: 0, selectionEnd: 0 });
	await button(page, "Tab").tap();
	await button(page, "Enter").tap();
	await until("the line has run once", () => readFileSync(file, "utf8") === "once\n");
	await button(page, "↑").tap();
	await button(page, "Enter").tap();
	await until("the arrow has repeated it", () => readFileSync(file, "utf8") === "once\nonce\n");
}

async function pasteAndSwipe(page, devtools) {
	await page.getByLabel("Command line").evaluate((field) => {
		const clipboardData = new DataTransfer();
		clipboardData.setData("text/plain", "clear\nseq -f row-%03g 200");
		field.dispatchEvent(new ClipboardEvent("paste", { clipboardData, bubbles: true, cancelable: true }));
	});
	await page.getByRole("dialog").getByRole("button", { name: /^Paste/ }).tap();
	await button(page, "Enter").tap();
	await rows(page).getByText("row-200").waitFor();
	for (let y = 200; y <= 500; y += 50) {
		await devtools.send("Input.dispatchTouchEvent", { type: y === 200 ? "touchStart" : "touchMove", touchPoints: [{ x: 40, y }] });
	}
	await sleep(300); // after a fling, the next tap would only stop that
	await devtools.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
	await rows(page).getByText("row-162").waitFor();
}

async function oncall(s) {
	const { hq, anna, url } = await publishedMesh(s);
	const warren = (...args) => json(s, anna.state, ...args);
	const links = await raiseAlert(s, anna.state, url);
	const ticket = warren("tickets", "open", "The card terminal loses its connection").id;
	const pairing = warren("console", "pair", "annas-phone").link;
	const page = await pageIn(s, await browserFor(s, anna.state), pairing, { ...android, asSafari16: true });
	page.on("response", (response) => response.status() === 404 && s.wrong.push(`${response.url()} is not served outside`));
	const { devtools, authenticatorId } = await addAuthenticator(page);
	await show(s, page, "oncall-pair");
	await button(page, "Make a passkey").tap();
	await button(page, "Sign out").waitFor();
	const bearer = await page.evaluate(() => sessionStorage.getItem("warren.bearer"));
	const listAlerts = () =>
		page.evaluate(async (token) => {
			const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
			return (await fetch("/warren.fleet.v1.AlertService/List", { method: "POST", headers, body: "{}" })).status;
		}, bearer);
	assert((await listAlerts()) === 200, "the tab's bearer does not work");
	await Promise.all([page.waitForEvent("load"), button(page, "Sign out").tap()]);
	await button(page, "Sign in with a passkey").waitFor();
	assert((await listAlerts()) === 401, "the bearer works after the sign-out");

	await page.goto(pairing);
	await button(page, "Make a passkey").tap();
	await visible(page, "This link was already used");
	const { credentials } = await devtools.send("WebAuthn.getCredentials", { authenticatorId });
	assert(credentials.length === 1, "a used link has made a passkey");

	const desk = await s.enter({}, anna.state);
	await s.go(desk, "#/technicians");
	await button(desk, "Set a passphrase").click();
	await desk.getByLabel("New passphrase", { exact: true }).fill("correct horse");
	await desk.getByLabel("Repeat the new passphrase").fill("correct horse");
	await desk.keyboard.press("Enter");
	await desk.getByRole("dialog").waitFor({ state: "detached" });
	await s.contexts.pop().close();
	s.warrenIn(anna.state, "lock");

	await until("the notification arrives", () => links.length > 0);
	await page.goto(links[0]);
	await devtools.send("WebAuthn.setUserVerified", { authenticatorId, isUserVerified: false });
	await button(page, "Sign in with a passkey").tap();
	await visible(page, "The browser gave no passkey");
	await devtools.send("WebAuthn.setUserVerified", { authenticatorId, isUserVerified: true });
	await button(page, "Sign in with a passkey").tap();
	await visible(page, summary);
	await visible(page, "All alerts that fire");
	await show(s, page, "oncall-alert");
	await loadsAtMost(s, page, 300);
	await button(page, "Acknowledge").tap();
	await page.getByLabel("Passphrase").fill("correct horse");
	await button(page, "Unlock").tap();
	await visible(page, /acknowledged by anna/i);
	await button(page, "Silence").tap();
	await button(page.getByRole("dialog"), "Silence").tap();
	await visible(page, /silenced by anna/i);
	await open(page, "Alerts");
	await button(page, "Show silences and maintenance").tap();
	await button(page.getByRole("listitem").filter({ hasText: /^Silence/ }), "End").tap();
	await button(page, "Silence").waitFor();
	await typeByTouch(s, page, devtools);
	await pasteAndSwipe(page, devtools);

	await open(page, "Tickets");
	await page.getByRole("link", { name: "The card terminal" }).tap();
	await page.locator("textarea").fill("I am on it.");
	await page.route("**/*DeskService/Write", (route) => route.abort(), { times: 1 });
	await button(page, "Send the answer").tap();
	await visible(page, "It is not known whether the change was made.");
	await button(page, "Send the answer").tap();
	await until("the ticket is answered", () => warren("tickets", "show", ticket).state === "answered");
	await show(s, page, "oncall-ticket");
	await open(page, "Quick support");
	const opened = page.context().waitForEvent("page");
	await button(page, "Make a link").tap();
	const support = await opened;
	await visible(support, "The link is waiting");
	assert((await support.evaluate(() => sessionStorage.length)) === 0, "the page that shows a stranger's content has the bearer");
	await open(page, "Terminal");
	await button(page, "New terminal").tap();
	await page.getByRole("combobox", { name: "Device" }).fill("hq");
	await button(page, "Open").tap();
	await until("two terminals are open", async () => (await page.getByRole("tab", { name: /open ?hq/ }).count()) === 2);

	hq.process.kill("SIGTERM");
	await once(hq.process, "exit");
	await visible(page, "Your machine cannot be reached");
	await hq.up();
	await page.getByText("Your machine cannot be reached").waitFor({ state: "detached" });
	await until("both terminals are back", async () => (await page.getByRole("tab", { name: /open ?hq/ }).count()) === 2);

	const began = Date.now();
	warren("console", "passkeys", "remove", "annas-phone");
	await visible(page, "You are signed out");
	s.measure("signed out after", `${Date.now() - began} ms`);
	await visible(support, "ended the session");
	await until("its terminals are disconnected", () => json(s, hq.state, "sessions").every((session) => session.detail === "detached"));
	for (const { id } of json(s, hq.state, "sessions")) {
		s.warrenIn(hq.state, "sessions", "kill", id);
	}
}

export const onCall = { oncall };
