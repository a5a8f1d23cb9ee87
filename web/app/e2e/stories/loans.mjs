// A laptop from the request until it is lost on its way, with the rules and the what-if.
import { assert, visible } from "../story.mjs";
import { button, dialog, field, inGerman } from "./sensors.mjs";

async function submit(page) {
	await dialog(page).locator("button[type=submit]").click();
}

export const loans = {
	async loans(s) {
		const set = (table, ...fields) => s.warren("register", "set", table, ...fields);
		set("people", "name=Lena <Loan>", "role=Field work", "department=Surge");
		set("people", "name=Max Loan", "role=Field work", "department=Surge");
		set("components", "name=a-loaner", "kind=laptop", "state=in stock");
		const page = await s.enter();
		const lena = page.getByRole("row", { name: /Lena <Loan>/ });

		await s.go(page, "#/loans/rules");
		await button(page, "Add a rule").click();
		await dialog(page).getByLabel("Name", { exact: true }).fill("field work");
		await submit(page);
		await button(lena, "Request").click();
		await lena.getByText("requested").waitFor();
		await s.show(page, "loans-rules");

		await s.go(page, "#/loans/what-if");
		await page.reload(); // The messages of the steps before would cover the list.
		await page.getByLabel("Department", { exact: true }).fill("surje");
		await page.getByLabel("People at home", { exact: true }).fill("40");
		const nobody = page.getByText("Nobody in the register matches, so all are taken to have no laptop.");
		await nobody.waitFor();
		await page.getByLabel("Department", { exact: true }).fill("surge");
		await nobody.waitFor({ state: "detached" });
		const { shortfall } = JSON.parse(s.warren("loans", "what-if", "--people", "40", "--department", "surge", "--json"));
		await visible(page, `${shortfall} laptops are missing for 40 people.`);
		const saved = page.waitForEvent("download");
		await button(page, "Download to print").click();
		const file = (await saved).suggestedFilename();
		assert(/^hardware-.*\.html$/.test(file), `the plan is saved as ${file}`);
		await s.show(page, "loans-what-if");

		await s.go(page, "#/loans");
		await button(lena, "Approve").click();
		await submit(page);
		await button(lena, "Ship").click();
		await field(page, "Tracking number").fill("00340434");
		await field(page, "Due back").fill("2099-01-31");
		await submit(page);
		await visible(page, "The link is shown only now");
		await s.show(page, "loans-link");
		await dialog(page).locator("footer button").click();
		await lena.getByText("00340434").waitFor();
		await s.show(page, "loans");

		await button(lena, "Lost").click();
		await dialog(page).getByText("Revoke the invite").waitFor();
		await button(dialog(page), "Report as lost").click();
		await visible(page, "Not everything was done.");
		await s.show(page, "loans-lost");
		const row = JSON.parse(s.warren("register", "show", "components", "a-loaner", "--json"));
		assert(row.fields.state === "lost", `the laptop is ${row.fields.state}`);
		await inGerman(s, { loans: ".card", "loans/stock": ".card", "loans/rules": ".card", "loans/what-if": ".surge-bar" });
	},
};
