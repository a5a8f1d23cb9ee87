// The help desk: somebody at a machine asks on the small page, and a technician answers in the console.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { assert, desktop, phone, until, visible } from "../story.mjs";
import { button, inGerman, row } from "./sensors.mjs";

const markup = '<img src=x onerror="alert(1)"> & <b>jams</b>';

export const tickets = {
	async tickets(s) {
		const ask = spawn(s.bin, ["--state", join(s.mesh.dir, "kiosk-1"), "tickets", "ask", "--no-open"], { stdio: ["ignore", "pipe", "ignore"] });
		s.children.push(ask);
		const [address] = await Promise.race([once(ask.stdout, "data"), once(ask, "exit")]);
		const small = await (await s.context()).newPage();
		await small.goto(String(address).trim());
		await small.getByLabel("What is wrong?").fill(`Printer ${markup}`);
		await small.getByLabel("Details").fill("Since this morning.\n</textarea><script>alert(2)</script>");
		await button(small, "Send").click();
		await visible(small, `Printer ${markup}`);

		const page = await s.enter();
		await s.go(page, "#/desk"); // its earlier address
		await button(page, "New ticket").click();
		await page.getByLabel("Title").fill("Replace the fax");
		await page.getByLabel("Device", { exact: true }).fill("nowhere");
		await button(page, "Open the ticket").click();
		await page.getByRole("dialog").getByRole("alert").getByText("“nowhere”").waitFor();
		await page.getByLabel("Device", { exact: true }).fill("kiosk-1");
		await page.getByLabel("Requester's mail address").fill("ann@acme.example");
		await button(page, "Open the ticket").click();
		await page.waitForURL(/#\/tickets\/T-/);
		await visible(page, "Nothing is mailed to ann@acme.example");
		await s.show(page, "desk-no-mail");
		s.warren("alerts", "notify", "smtp", "--server", "127.0.0.1:1", "--from", "warren@example.com");
		s.warren("tickets", "answer", page.url().split("/").at(-1), "It is ordered.");
		await page.getByText("An answer was not delivered to").waitFor({ timeout: 60_000 });
		await s.show(page, "desk-not-delivered");
		await page.getByLabel("Requester's mail address").fill("");
		await button(page, "Save the address").click();
		await visible(page, "Mail address changed");
		await page.getByText("An answer was not delivered to").waitFor({ state: "detached" });
		await page.getByRole("link", { name: "All tickets" }).click();
		await visible(page, `Printer ${markup}`);
		await s.show(page, "desk");
		await page.setViewportSize(phone);
		await row(page, "Printer").getByText("Answer due").locator("time").waitFor();
		await page.setViewportSize(desktop);

		await page.getByRole("link", { name: "Printer" }).click();
		await visible(page, "<script>alert(2)</script>");
		assert((await page.getByText("Nothing is mailed").count()) === 0, "a ticket without an address warns about mail");
		const id = page.url().split("/").at(-1);
		const write = async (text, verb) => {
			await page.getByLabel("Answer or note").fill(text);
			await button(page, verb).click();
			await page.locator(".ticket-timeline").getByText(text).waitFor();
		};
		await page.getByLabel("Assignee").selectOption({ index: 1 });
		await page.locator('[data-kind="assigned"]').waitFor();
		await write("The roller is worn.", "Add as a note");
		s.warren("run", "kiosk-1", "--yes", "--reason", `for ${id}`, "--", "true");
		await page.locator('[data-kind="job"]').waitFor();
		await write(`Try ${markup} again.`, "Send the answer");
		await visible(page, "Answered");
		await s.show(page, "desk-ticket");

		await until("the requester sees the answer", async () => {
			await small.getByRole("link", { name: "Look for new answers" }).click();
			return (await small.getByText(`Try ${markup} again.`).count()) === 1;
		});
		assert((await small.getByText("The roller").count()) === 0, "the requester sees an internal note");
		for (const where of [small, page]) {
			assert((await where.locator("main img, main b, main script").count()) === 0, "a ticket's text became markup");
		}
		await s.show(small, "desk-requester");
		await small.getByLabel("Your reply").fill("It works, thank you.");
		await button(small, "Reply").click();
		await visible(page, "It works, thank you.");
		await write("You are welcome.", "Send and close");
		await button(page, "Reopen").waitFor();

		await page.locator('[data-kind="job"]').getByRole("link").click();
		await visible(page, `for ${id}`);

		// The form for receivers knows the desk.
		await s.go(page, "#/alerts/receivers");
		await button(page, "Add a receiver").click();
		await page.getByLabel("Name", { exact: true }).fill("to-desk");
		await page.getByLabel("Kind").selectOption("desk");
		await page.getByRole("dialog").locator('[type="submit"]').click();
		await page.getByRole("dialog").getByRole("button", { name: "Sign" }).click();
		await until("the receiver is there", () => {
			try {
				return /desk: "?true/.test(s.warren("alerts", "notify", "show"));
			} catch {
				return false;
			}
		});
		s.endings.push(() => s.warren("alerts", "notify", "remove", "to-desk", "--yes"));
		await inGerman(s, { desk: ".ticket-queue table", [`desk/${id}`]: ".ticket-timeline" });
	},
};
