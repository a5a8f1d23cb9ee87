// The screen of a Windows machine. test/wine has the machine, and Notepad open on it.
import { readFileSync } from "node:fs";
import { keys, opened, place } from "../screen.mjs";
import { until } from "../story.mjs";

export async function notepad(s) {
	const page = await (await s.context()).newPage();
	await page.goto(s.warren("desktop", "desk", "--no-open"));
	await opened(page);
	const paper = [300, 300];
	await until("the page shows Notepad's white", () =>
		page.evaluate(
			([x, y]) =>
				document
					.querySelector(".desk-canvas")
					.getContext("2d")
					.getImageData(x, y, 1, 1)
					.data.every((colour) => colour > 250),
			paper,
		),
	);
	const spot = await place(page, ...paper);
	await page.mouse.click(spot.x, spot.y);
	await keys(page);
	const text = "Hello, Windows! 123 ~#{}[]|@ äöüß€ Ж";
	await page.keyboard.type(text, { delay: 15 });
	await page.keyboard.press("Control+s");
	await until("what was typed is saved", () => {
		const saved = readFileSync(process.env.WARREN_E2E_FILE, "utf8").trim();
		if (saved !== text) {
			throw new Error(`the file has ${JSON.stringify(saved)}`);
		}
		return true;
	});
	await s.picture(page, "desktop-windows-light-desktop");
}
