// The monthly summary from the console: the provider's name and logo, and the month so far.
import { readFileSync } from "node:fs";
import { assert, visible } from "../story.mjs";
import { button, card, dialog, field, inGerman } from "./sensors.mjs";

const logo = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 2 2"><circle cx="1" cy="1" r="1" fill="#24527a"/></svg>';

async function brand(s, page) {
	const choose = (name, mimeType, text) => dialog(page).locator("input[type=file]").setInputFiles({ name, mimeType, buffer: Buffer.from(text) });
	await button(card(page, "Name and logo on monthly reports"), "Change").click();
	await field(page, "Your company's name").fill("Nordlicht <IT>");
	await choose("huge.png", "image/png", "x".repeat(300_000));
	await visible(page, "That file is too large");
	await choose("text.png", "image/png", "no image");
	await visible(page, "That file is not a PNG");
	await choose("logo.svg", "image/svg+xml", logo);
	await dialog(page).getByRole("img", { name: "Logo" }).waitFor();
	await s.show(page, "report-branding");
	await dialog(page).locator("button[type=submit]").click();
	await dialog(page).waitFor({ state: "detached" });
}

export const reports = {
	async reports(s) {
		s.endings.push(() => s.warren("report", "branding", "--name", "", "--logo", ""));
		const page = await s.enter();
		await s.go(page, "#/reports?name=summary");
		await brand(s, page);
		await page.getByLabel("Month", { exact: true }).selectOption({ index: 0 });
		const [file] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
		const summary = readFileSync(await file.path(), "utf8");
		for (const part of ["Nordlicht &lt;IT&gt;", "data:image/svg+xml", "still in progress", "kiosk-1"]) {
			assert(summary.includes(part), `the summary lacks ${part}: ${summary}`);
		}
		await visible(page, file.suggestedFilename());
		await s.show(page, "report-summary");
		await inGerman(s, { "reports?name=summary": ".card img" });
	},
};
