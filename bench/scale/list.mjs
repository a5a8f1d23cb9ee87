// Prints how many milliseconds the console takes from loading to a list of all devices:
// the median of five loads. The arguments are the page's address and the number of rows.
import { createRequire } from "node:module";

const puppeteer = createRequire(new URL("../../web/app/package.json", import.meta.url))("puppeteer-core");
const [address, rows] = process.argv.slice(2);
const browser = await puppeteer.launch({
	executablePath: process.env.WARREN_CHROMIUM ?? "/usr/bin/chromium",
	args: ["--no-sandbox", "--disable-gpu", "--disable-background-networking"],
	defaultViewport: { width: 1440, height: 900 },
	pipe: true,
});
try {
	const page = await browser.newPage();
	await page.goto(address);
	await page.waitForFunction(() => !location.hash.includes("t="));
	await page.evaluate(() => {
		location.hash = "#/devices";
	});
	const times = [];
	for (let i = 0; i < 5; i++) {
		await page.reload();
		const listed = await page.waitForFunction(
			(n) => Number(document.querySelector("[role=table]")?.ariaRowCount) > n && performance.now(),
			{},
			Number(rows),
		);
		times.push(await listed.jsonValue());
	}
	console.log(times.sort((a, b) => a - b)[2]);
} finally {
	await browser.close();
}
