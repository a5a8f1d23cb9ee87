// Goes through a console as a curious person does: every page, every tab, and every button once.
import { fileURLToPath } from "node:url";
import { runnerImport } from "vite";
import { layoutFaults } from "./layout.mjs";
import { desktop, phone, until } from "./story.mjs";

/** The commands that the pages may name, because the console has no control that does the same. */
const commandsWithoutControl = [
	"alerts rules", "assist save", "audit", "backup", "console", "continuity drill", "doctor", "down", "due", "gateway exit use", "install",
	"job list", "join", "leave", "posture scan", "script import", "script test", "snapshots plans set", "technicians recover", "tickets ask", "up", "update --publish",
];

/** What no page may say, as patterns with their meanings. */
export async function forbiddenTexts(s) {
	const withoutCode = [];
	for (const language of ["en", "de"]) {
		const { module } = await runnerImport(fileURLToPath(new URL(`../src/text/${language}.ts`, import.meta.url)));
		withoutCode.push(...Object.values(module[language].errors.kinds).map(([what]) => what));
	}
	const commands = s.warren("__complete", "").match(/^[a-z-]+/gm);
	return [
		["an error without a code", new RegExp(withoutCode.join("|"))],
		["a raw error", /Failed to fetch|(?:Error|Fehler) [a-z ]+\/|revision \d+ is|\]:\d+: connection refused|dial tcp|no controller answers:|\b[0-9a-f]{8} does not|\bundefined\b|\bNaN\b|\[object /],
		["advice for the command line", new RegExp(`\\bwarren (?!(?:${commandsWithoutControl.join("|")})\\b)(?:${commands.join("|")})\\b(?! of| runs)`)],
		// --proxy goes with the install lines, which are commands.
		["a flag", /(?<!warren [^\n]*)(?:^|[\s(])--(?!proxy\b)[a-z]{2,}/],
	];
}

/** Lists what is missing on the page as it is laid out now. It runs in the browser. */
function missingParts() {
	const faults = [];
	const main = document.querySelector("main");
	const title = main.querySelector("h1, .empty strong")?.textContent ?? "";
	if (title === "" || main.innerText.replace(title, "").trim().length + main.querySelectorAll(".empty").length === 0) {
		faults.push("the page is empty, or has no title");
	}
	for (const button of document.querySelectorAll(".btn:not(.square)")) {
		const words = [...button.querySelectorAll("span")].filter((span) => span.textContent === button.textContent);
		if (button.checkVisibility() && (button.innerText.trim() === "" || words.some((span) => span.offsetWidth <= 1))) {
			faults.push(`a button lacks its word: ${button.ariaLabel ?? button.textContent}`);
		}
	}
	for (const table of document.querySelectorAll(".grid-table")) {
		const rows = Math.min(Number(table.ariaRowCount) - 1, 3);
		if (table.checkVisibility() && table.querySelector(".grid-body").offsetHeight < 38 * rows) {
			faults.push(`a table has shrunk: ${table.ariaLabel}`);
		}
	}
	return faults;
}

/** Marks the first button of the page whose kind is not among the known ones, and returns that kind. It runs in the browser. */
function markNextButton(known) {
	document.querySelector("[data-next]")?.removeAttribute("data-next");
	for (const button of document.querySelectorAll("main button:enabled")) {
		// The buttons of a list's rows differ only in the names that they have for screen readers.
		const isInRow = button.closest("tr, li, [role=row], .claim") !== null;
		const icon = button.querySelector("path")?.getAttribute("d") ?? "";
		const words = isInRow && !button.matches(".btn") ? button.className : button.innerText.replace(/\d+/g, "");
		const kind = `${words} ${icon.slice(0, 24)}`;
		const onlyChangesView = button.matches("[role=tab], [aria-pressed], th *, [role=columnheader] *");
		if (!onlyChangesView && button.checkVisibility() && !known.includes(kind)) {
			button.setAttribute("data-next", "");
			return { kind, label: button.ariaLabel ?? button.innerText };
		}
	}
	return undefined;
}

/** One person's way through the console in one language. */
export class Sweep {
	/**
	 * @param opens Whether it presses the buttons.
	 * @param submits Which main buttons of dialogs it presses too, as a CSS selector. The node then shows whether the person may use them.
	 */
	constructor(s, page, { name, forbidden, opens, submits }) {
		Object.assign(this, { s, page, name, forbidden, opens, submits });
		this.pressed = new Map();
		this.pages = 0;
		this.dialogs = 0;
		this.calls = new Set();
		this.refused = [];
		const isCall = (request) => request.method() === "POST" && !request.url().endsWith("/Watch");
		page.on("request", (request) => isCall(request) && this.calls.add(request));
		page.on("requestfinished", (request) => this.calls.delete(request));
		page.on("requestfailed", (request) => this.calls.delete(request));
		page.on("response", (response) => response.status() === 403 && this.refused.push(response.url().split("/").slice(-2).join("/")));
		page.on("popup", (popup) => void popup.close());
	}

	note(where, fault) {
		const line = `${this.name}, ${where}: ${fault}`;
		if (!this.s.wrong.includes(line)) {
			this.s.wrong.push(line);
		}
	}

	/** Waits until the calls that are under way have ended, and nothing is loading. */
	async settle(where) {
		for (let round = 0; round < 2; round++) {
			await this.page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done, 30))));
			const begun = [...this.calls];
			const isDone = async () => !begun.some((call) => this.calls.has(call)) && (await this.page.locator(".skeleton").count()) === 0;
			await until("it has loaded", isDone, 45_000).catch(() => this.note(where, "it does not stop loading"));
		}
	}

	async checkFocus(where) {
		const hasFocus = () => this.page.evaluate(() => document.activeElement !== document.body && !document.activeElement.matches(":disabled"));
		await until("something has the focus", hasFocus, 2000).catch(() => this.note(where, "the focus is lost"));
	}

	async checkTexts(where) {
		const text = await this.page.evaluate(() => {
			// What people and programs have written is not the console's to answer for.
			const quoted = document.querySelectorAll("pre, .cm-editor, .xterm, .details > div, .ticket-timeline");
			return [...quoted].reduce((rest, one) => rest.replace(one.innerText, ""), document.body.innerText);
		});
		for (const [meaning, pattern] of this.forbidden) {
			const at = text.search(pattern);
			if (at >= 0) {
				const details = await this.page.locator(".note-box.bad .details > div").allTextContents();
				this.note(where, `${meaning}: ${text.slice(Math.max(0, at - 40), at + 90).replace(/\s+/g, " ")} ${details.join(" ")}`);
			}
		}
	}

	/** Checks what is shown, at both widths. */
	async check(where) {
		await this.settle(where);
		await this.checkFocus(where);
		await this.checkTexts(where);
		for (const size of [phone, desktop]) {
			await this.page.setViewportSize(size);
			await this.page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
			for (const fault of [...(await this.page.evaluate(missingParts)), ...(await layoutFaults(this.page))]) {
				this.note(`${where} at ${size.width} pixels`, fault);
			}
			await this.s.picture(this.page, `sweep-${this.name} ${where} ${size.width}`.replaceAll(/[^\p{L}\d]+/gu, "-").slice(0, 150));
		}
	}

	async goTo(address) {
		await this.s.go(this.page, address);
		await this.settle(address);
	}

	/** Visits the page at an address, and each of its tabs. */
	async visit(address) {
		await this.goTo(address);
		const tabs = this.page.locator("main [role=tablist]").first().getByRole("tab");
		const count = address === "#/terminal" ? 1 : Math.max(1, await tabs.count());
		for (let i = 0; i < count; i++) {
			const where = i === 0 ? address : `${address} tab ${i + 1}`;
			const show = async () => {
				if (i > 0) {
					await tabs.nth(i).click();
				}
				await this.settle(where);
			};
			await show();
			await this.check(where);
			this.pages++;
			if (this.opens) {
				await this.pressButtons(where, address.split(/[/?]/)[1], () => this.goTo(address).then(show));
			}
		}
	}

	/** Presses one button of each kind that this person has not met on a page of that name. */
	async pressButtons(where, pageName, comeBack) {
		const known = this.pressed.get(pageName) ?? [];
		this.pressed.set(pageName, known);
		const here = this.page.url();
		const restore = async () => this.page.url() === here || (await comeBack());
		const button = this.page.locator("[data-next]");
		const items = this.page.locator("[role=menuitem]:not([aria-disabled])");
		for (let next; (next = await this.page.evaluate(markNextButton, known)) !== undefined; await restore()) {
			const before = [...known];
			known.push(next.kind);
			if ((await button.getAttribute("aria-haspopup")) !== "menu") {
				await this.press(button, `${where} > ${next.label}`);
				continue;
			}

			await button.click();
			const labels = await items.allInnerTexts();
			await this.page.keyboard.press("Escape");
			for (const [i, label] of labels.entries()) {
				await restore();
				await this.page.evaluate(markNextButton, before);
				await button.click();
				await this.press(items.nth(i), `${where} > ${next.label} > ${label}`);
			}
		}
	}

	/** Presses a control, checks what comes of it, and closes that. */
	async press(control, where) {
		// Pages find out by some refusals what to leave out, and repeat those calls.
		const expected = new Set(this.refused);
		const dialog = this.page.getByRole("dialog").last();
		await control.click({ timeout: 10_000 }).catch(() => this.note(where, "it cannot be pressed"));
		await this.settle(where);
		if (await dialog.isVisible()) {
			this.dialogs++;
			await this.check(where);
			await this.submit(dialog, where);
		} else {
			await this.checkTexts(where);
		}

		for (const call of this.refused.filter((one) => !expected.has(one))) {
			this.note(where, `the node refuses ${call} to this person`);
		}
		this.refused = [...expected];
		await this.closeAll(where);
		await this.checkFocus(`after ${where}`);
	}

	/** Fills in what a dialog requires, and presses its main button, also in the steps that follow. */
	async submit(dialog, where) {
		// The tour's machines refuse actions, but their files and processes are this computer's.
		if (/\/(?:files|live)\b/.test(this.page.url())) {
			return;
		}
		const main = dialog.locator(`footer :is(${this.submits ?? "none"}):enabled`);
		for (let step = 0; step < 2 && this.submits !== undefined && (await dialog.isVisible()); step++) {
			for (const field of await dialog.locator("input[required]:not([type=number], [type=date], [type=datetime-local], [type=time], [type=file]), textarea[required]").all()) {
				if ((await field.isEditable()) && (await field.isVisible()) && (await field.inputValue()) === "") {
					await field.fill("localhost"); // a name, a host and a harmless command alike
				}
			}
			if ((await main.count()) === 0) {
				return;
			}
			await main.first().click();
			await this.settle(where);
			await this.checkTexts(`${where}, submitted`);
		}
	}

	async closeAll(where) {
		const open = this.page.locator("[role=dialog], [role=menu]");
		for (let attempt = 0; attempt < 6 && (await open.count()) > 0; attempt++) {
			const discard = open.locator(".discard .danger");
			const close = open.last().locator("> header button");
			await ((await discard.count()) > 0 ? discard.click() : (await close.count()) > 0 ? close.click() : this.page.keyboard.press("Escape"));
			await this.page.waitForTimeout(60);
		}
		if ((await open.count()) > 0) {
			this.note(where, "it cannot be closed");
			await this.page.reload();
		}
		for (const close of (await this.page.locator(".toast > button:last-child").all()).reverse()) {
			await close.dispatchEvent("click", {}, { timeout: 1000 }).catch(() => {}); // it may have gone by itself
		}
	}
}
