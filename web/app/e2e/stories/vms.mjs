// Virtual machines of a stand-in for Proxmox VE, which Go compiles first. All of the demo's
// members run on this one computer, so a member's link to its virtual machine is faked.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { linkedTo } from "../fake.mjs";
import { joined } from "../screen.mjs";
import { assert, until, visible } from "../story.mjs";
import { button, card, dialog, done, field, inGerman, removedAtEnd, row, sign, tile } from "./sensors.mjs";

async function standIn(s) {
	const program = s.folder();
	const built = spawnSync("go", ["build", "-o", program, "warren/internal/testing/proxmoxtest/standin"], { encoding: "utf8" });
	assert(built.status === 0, `the stand-in does not compile: ${built.error ?? built.stderr}`);
	const child = spawn(program, { stdio: ["pipe", "pipe", "inherit"] });
	s.children.push(child);
	const [target, token] = String(await once(child.stdout, "data")).split(" ");
	return { target, token };
}

async function add(s, page) {
	const { target, token } = await standIn(s);
	const choose = async (text) => {
		const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, "Secret from a file…").click()]);
		await chooser.setFiles(s.file(text));
	};
	await s.go(page, "#/sources?add");
	// This form is only looked at: nothing is tested or saved.
	await field(page, "Kind").selectOption("aws");
	await field(page, "Region").waitFor();
	await choose(Buffer.from("Köln", "latin1"));
	await page.getByText("Save it as UTF-8 text").waitFor();
	await choose(Buffer.from("\ufeff[default]\r\naws_access_key_id = a\r\naws_secret_access_key = b\r\n", "utf16le"));
	await until("the lines are counted", async () => (await field(page, "Secret").inputValue()) === "3 lines, not shown");
	await s.show(page, "source-form-aws");

	await field(page, "Kind").selectOption("proxmox");
	for (const [label, value] of Object.entries({ Target: target, Name: "cluster", Site: "Paris" })) {
		await field(page, label).fill(value);
	}
	await choose(token);
	await field(page, "Interval").selectOption({ index: 0 });
	await button(dialog(page), "Test").click();
	await visible(page, "The test from hq-3 passed");
	await button(dialog(page), "Sign and save").click();
	await row(page, "cluster").getByRole("link", { name: "1 stopped" }).waitFor();
	await row(page, "cluster").getByRole("link", { name: "3 virtual machines" }).click();
	await row(page, "web.cluster").filter({ hasText: /online.*2 vCPU, 2 GiB.*pve1.*192\.0\.2\.10/ }).waitFor();
	await row(page, "db.cluster").getByText("stopped").waitFor();
	await s.show(page, "vms");
}

async function resize(s, page) {
	await page.getByRole("link", { name: "web.cluster" }).click();
	await card(page, "Virtual machine").filter({ hasText: /pve1.*192\.0\.2\.10.*Open to everybody\s*not known/ }).waitFor();
	await card(page, "Tags at the provider").getByText("prod").waitFor();
	await card(page, "CPU").getByText("25 %").waitFor();
	await s.show(page, "vm");
	await button(page, "Resize").click();
	await field(page, "Processors").fill("8");
	await button(page, "Review").click();
	await visible(page, "1 virtual machine has to be stopped for this resize");
	assert(await dialog(page).getByRole("button", { name: /^Sign/ }).isDisabled(), "a resize can be signed without allowing its stop");
	await s.show(page, "vm-resize");
	await field(page, "Stop, resize and start again").check();
	await sign(page, 1);
	await done(page);
	await page.goBack();
	await tile(page, "Size", "8 vCPU").waitFor();
}

async function tag(s, page) {
	await s.go(page, "#/devices?class=vm&by=host");
	await page.getByLabel("Select pve1").check();
	await button(page, "Change tags").click();
	await field(page, "Tag").fill("backup");
	await button(page, "Review").click();
	await sign(page, 3);
	await done(page);
	await s.go(page, "#/devices/cache.cluster");
	await card(page, "Tags at the provider").getByText("backup").waitFor();
}

async function start(s, page) {
	await s.go(page, "#/devices/db.cluster");
	await visible(page, "Somebody has stopped this virtual machine");
	await tile(page, "Status", "stopped").waitFor();
	assert((await page.locator("main :is(.bad, .warn, .outdated)").count()) === 0, "a stopped machine looks like a fault");
	await s.show(page, "vm-stopped");
	await inGerman(s, { "devices?class=vm": ".grid-row", "devices/db.cluster": ".tile", "devices/web.cluster": ".tile" });

	const { node } = await joined(s, "db", "");
	node.kill("SIGTERM");
	await linkedTo(page, JSON.parse(s.warren("device", "db.cluster", "--json")));
	await s.go(page, "#/devices/db");
	await button(page, "Start the virtual machine").waitFor();
	await s.show(page, "member-on-vm");
	await button(page, "Start the virtual machine").click();
	await sign(page, 1);
	await done(page);
	await s.go(page, "#/devices?class=vm");
	await row(page, "db.cluster").getByText("online").waitFor();
}

export const vms = {
	async vms(s) {
		removedAtEnd(s, "cluster");
		const page = await s.enter();
		for (const part of [add, resize, tag, start]) {
			await part(s, page);
		}
	},
};
