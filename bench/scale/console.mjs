// Prints how many milliseconds the console takes from loading until a page is complete: the median of
// five loads. The arguments are the console's address, the page, and the number of machines.
import { createRequire } from "node:module";

const puppeteer = createRequire(new URL("../../web/app/package.json", import.meta.url))("puppeteer-core");
const [address, name, machines] = process.argv.slice(2);

/** Each runs in the browser, and gives the time once its page is complete. */
const pages = {
	// The table has all rows, and those in view have their readings.
	devices: (n) => Number(document.querySelector("[role=table]")?.ariaRowCount) > n && /\d\s%/.test(document.querySelector(".grid-body").textContent) && performance.now(),
	// All eight tiles have their count, and the line below them has all machines.
	overview: (n) => document.querySelectorAll(".work .big > :not(.skeleton)").length === 8 && document.querySelector(".pulse").textContent.includes(`of ${n} `) && performance.now(),
};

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
	await page.evaluate((hash) => location.assign(hash), `#/${name}`);
	const times = [];
	for (let i = 0; i < 5; i++) {
		await page.reload();
		const complete = await page.waitForFunction(pages[name], {}, Number(machines));
		times.push(await complete.jsonValue());
	}
	console.log(times.sort((a, b) => a - b)[2]);
} finally {
	await browser.close();
}
