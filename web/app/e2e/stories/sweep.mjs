// Every page and dialog, for four kinds of people, in both languages and at both widths, and all of it
// again without controllers. WARREN_SWEEP narrows it to the rounds whose names match, such as "auditor en up".
import { json } from "../outside.mjs";
import { tourWithPeople } from "../people.mjs";
import { assert, until } from "../story.mjs";
import { forbiddenTexts, Sweep } from "../sweep.mjs";
import { pageNames } from "./names.mjs";

/** The buttons that each person presses in dialogs. An admin may use all, and a manager's removals would take pages away. */
const submits = { manager: ".main-act:not(.danger)", technician: ".main-act:not(.danger)", auditor: ".main-act" };

/** The pages of single things, all of the customer that all four people see. */
function detailPages(s) {
	const first = (...args) => json(s, s.mesh.state, ...args)[0];
	const site = json(s, s.mesh.state, "gateway", "sites").find((one) => one.name.includes("Quay"));
	const ticket = first("tickets", "--customer", "harbour");
	const job = first("job", "list", "--device", "xray-pc");
	const row = first("register", "list", "contracts", "--customer", "harbour");
	return [
		"customers/harbour",
		"customers/harbour/report",
		"customers/harbour/onboarding",
		"devices/xray-pc",
		"devices/reception-printer",
		"compare/xray-pc/dental-server",
		`sites/${site.label}`,
		`tickets/${ticket.id}`,
		`jobs/${job.id}`,
		`scripts/${first("script", "list").name}`,
		`register/contracts/${row.id}`,
	];
}

export const sweep = {
	async sweep(s) {
		const people = await tourWithPeople(s);
		const forbidden = await forbiddenTexts(s);
		const addresses = [...pageNames().filter((name) => name !== "owner"), ...detailPages(s)].map((address) => `#/${address}`);
		const wanted = new RegExp(process.env.WARREN_SWEEP ?? "");

		const round = async (person, locale, controllers) => {
			const language = locale.slice(0, 2);
			const name = `${person} ${language} ${controllers}`;
			if (!wanted.test(name)) {
				return;
			}
			const page = await s.enter({ locale, reducedMotion: "reduce" }, people[person]);
			const isFirst = language === "en" && controllers === "up";
			const one = new Sweep(s, page, { name, forbidden, opens: true, submits: isFirst ? submits[person] : undefined });
			await s.go(page, "#/network"); // the first address then is a jump, as the others are
			await page.locator("main h1").waitFor();
			for (const address of addresses) {
				await one.visit(address).catch((error) => one.note(address, String(error).slice(0, 300)));
			}
			assert(one.pages >= addresses.length && (person === "auditor" || one.dialogs >= 5), `${name} has met ${one.pages} pages and ${one.dialogs} dialogs`);
			s.measure(name, `${one.pages} pages and ${one.dialogs} dialogs`);
			await page.context().close();
		};
		const rounds = async (controllers) => {
			// Those who may do least come first, while the tour is as it was built.
			for (const person of Object.keys(people).reverse()) {
				await Promise.all(["en-GB", "de-DE"].map((locale) => round(person, locale, controllers)));
			}
		};

		await rounds("up");
		s.warren("demo", "stop", "controllers", "--dir", s.mesh.dir);
		for (const state of Object.values(people)) {
			await until("the node has noticed", () => json(s, state, "status").problems.some((p) => ["no-controller", "alone"].includes(p.code)));
		}
		await rounds("down");
	},
};
