// Two technicians on one machine: one watches the other's terminal, gets it handed over, and joins a desktop.
import { desk, display, joined, opened, same, terminalOn, watched } from "../screen.mjs";
import { assert, rows, terminal, until, visible } from "../story.mjs";

const name = "till-with-a-name-that-is-longer-than-most-of-them-31";
const colleague = "margarethe-von-und-zu-hohenlohe";

const shows = (page, pattern) => until(`the terminal shows ${pattern}`, async () => pattern.test(await rows(page).innerText()));

async function type(page, text) {
	await page.locator(".xterm-helper-textarea").focus();
	await page.keyboard.type(text);
}

const button = (within, label) => within.getByRole("button", { name: label, exact: true });

/** The colleague's page, once she reaches the machine. */
async function colleaguesPage(s, options) {
	const laptop = await joined(s, colleague, "", ["--role", "technician", "--admin"], ["--console", `localhost:${await s.freePort()}`]);
	await until("she reaches the device", () => JSON.parse(s.warrenIn(laptop.state, "ping", name, "--json")).ok);
	return { page: await s.enter(options, laptop.state), state: laptop.state };
}

/** The machine's rows under "Who is where", which also lists the terminals that earlier tests have left. */
const machineRows = (page) => page.getByRole("row").filter({ hasText: name });

/** Clicks a button beside the machine's session under "Who is where". */
async function fromTheList(s, page, label) {
	await s.go(page, "#/sessions/all");
	await button(machineRows(page), label).click();
}

export const watching = {
	async watching(s) {
		const other = await display(s);
		const x = await display(s, "1024x600");
		await watched(s, other, name);
		const hers = await colleaguesPage(s, { viewport: { width: 800, height: 600 } });
		const owner = await s.enter();
		await terminal(s, owner, name);
		await type(owner, "n=1; echo before-$n; size=$(stty size)\n");
		await shows(owner, /before-1/);

		// She sees what was and what follows, in the owner's size, and her keys do nothing.
		await s.go(hers.page, "#/sessions/all");
		await button(machineRows(hers.page), "Watch").waitFor();
		await fromTheList(s, hers.page, "Watch");
		await shows(hers.page, /before-1/);
		await visible(hers.page, "and cannot type");
		await visible(owner, `Watched by ${colleague}`);
		await type(hers.page, "n=7\n");
		await type(owner, 'test "$size" = "$(stty size)" && echo same-$n\n');
		await shows(hers.page, /same-1/);
		const lines = (page) => rows(page).locator("> div").count();
		await until("both have the same rows", async () => (await lines(hers.page)) === (await lines(owner)));

		// She goes on watching after a reload.
		await hers.page.reload();
		await shows(hers.page, /same-1/);
		await visible(hers.page, "and cannot type");

		await button(owner, "Hand over").click();
		await owner.getByLabel("Colleague").selectOption(colleague);
		await s.show(owner, "terminal-hand-over");
		await button(owner.getByRole("dialog"), "Hand over").click();
		await button(owner, "Withdraw the offer").waitFor();
		await s.show(owner, "terminal-watched");
		await s.show(hers.page, "terminal-watching");
		await button(hers.page, "Take over").click();
		await visible(owner, `This terminal now belongs to ${colleague}`);
		await hers.page.getByRole("tab", { name: /^open/ }).waitFor();
		await type(hers.page, "echo hers-$n\n");
		await shows(hers.page, /hers-1/);
		assert(!/hers-1/.test(await rows(owner).innerText()), "the former owner still sees the terminal");

		// An admin takes it back.
		await s.go(owner, "#/sessions/all");
		await button(machineRows(owner), "Take over").waitFor();
		await s.show(owner, "sessions-join");
		await button(machineRows(owner), "Take over").click();
		await button(owner.getByRole("dialog"), "Take over").click();
		await visible(hers.page, "This terminal now belongs to");
		await button(hers.page, "Watch").click();
		await visible(hers.page, "and cannot type");
		await shows(owner, /hers-1/);
		await type(owner, "exit\n");
		await visible(owner, "exit 0");

		// She joins the display that he is on, which is not the machine's first.
		terminalOn(s, x, "echo the second display; sleep 600");
		const desktop = await desk(s, name, x);
		await opened(desktop);
		await until("the list names the display", () => JSON.parse(s.warren("sessions", "--machine", name, "--json")).some((one) => one.detail === x.name));
		await fromTheList(s, hers.page, "Join");
		await opened(hers.page);
		await until("she sees that display", () => same(hers.page, x));
		await visible(desktop, colleague);
		const session = JSON.parse(s.warren("sessions", "--machine", name, "--json")).find((one) => one.verb === "control");
		const address = s.warrenIn(hers.state, "sessions", "watch", session.id, "--no-open");
		assert(address.includes("/desktop") && decodeURIComponent(decodeURIComponent(address)).includes(`view&display=${x.name}`), `sessions watch opens ${address}`);
	},
};
