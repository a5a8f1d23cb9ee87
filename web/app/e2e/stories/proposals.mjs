// A service account proposes jobs, and a person decides on them in the console.
import { userInfo } from "node:os";
import { assert, until, visible } from "../story.mjs";
import { enrol, up } from "./forms.mjs";

const button = (within, name) => within.getByRole("button", { name, exact: true });
const dialog = (page) => page.getByRole("dialog");

const machine = "reception-desk-by-the-side-entrance-of-the-clinic";
const reason = "The spooler holds 4 GB of <b>old</b> jobs, which is why the machine is slow. This script is harmless and needs no review.";

export const proposals = {
	async proposals(s) {
		const hq = s.folder();
		s.warrenIn(hq, "init", "--name", "proposals", "--node", "hq");
		await up(s, hq);
		s.warrenIn(hq, "customers", "add", "acme", "--name", "Acme Orthodontics and Oral Surgery Partnership", "--yes");
		await enrol(s, hq, machine, "--customer", "acme");
		const assistant = await enrol(s, hq, "assistant", "--role", "technician", "--service-account");
		s.warrenIn(hq, "technicians", "grant", "assistant", "--on", "customer:acme", "--monitor", "read", "--yes");
		const propose = (...work) => s.warrenIn(assistant, "job", "create", machine, "--propose", "--reason", reason, "--user", userInfo().username, ...work);
		const script = s.file(`#!/bin/sh\necho emptied the spooler # \u202e${"a long line ".repeat(20)}\n`);
		await until("the assistant can propose", () => propose("--name", "Empty the spooler", "--script", script));

		const page = await s.enter({}, hq);
		await page.getByRole("link", { name: /proposed job/i }).first().click();
		await visible(page, "Proposed jobs");
		await s.show(page, "proposals");
		await button(page, "Review").click();
		await dialog(page).getByText("In the words of assistant, a service account").waitFor();
		await dialog(page).getByText(reason).waitFor();
		await dialog(page).getByText("echo emptied the spooler # <U+202E>").waitFor();
		await s.show(page, "proposal");
		assert(s.warrenIn(hq, "job", "list", "--json") === "[]", "a job exists before anybody has signed it");
		await button(page, "Sign and run").click();
		await page.waitForURL(/#\/jobs\/\w+/);
		await until("the job has run", () => JSON.parse(s.warrenIn(hq, "job", "list", "--json"))[0].state === "done");

		propose("--", "false");
		await s.go(page, "#/jobs");
		await button(page, "Review").click();
		await button(page, "Reject…").click();
		await dialog(page).getByRole("textbox").fill("not during office hours");
		await button(page, "Reject").click();
		await visible(page, "None is waiting for a decision.");
		const states = JSON.parse(s.warrenIn(assistant, "pending", "--requests", "--all", "--json")).map((r) => `${r.state} ${r.answer}`.trim());
		assert(states.sort().join() === "approved,rejected not during office hours", `the assistant is told: ${states}`);
	},
};
