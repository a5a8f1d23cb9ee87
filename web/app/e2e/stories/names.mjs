// Every page under names as long as real ones, on a desk and on a phone, in both languages. The story has a mesh of its own.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname } from "node:path";
import { layoutFaults } from "../layout.mjs";
import { assert, desktop, phone, until } from "../story.mjs";
import { switchTo } from "./customers.mjs";
import { up } from "./week.mjs";

const bakery = { code: "hollenstein", name: "Hollenstein Bakeries Limited", site: "Production Hall Winterthur" };
const practice = { code: "sonnenberg-physio", name: "Physiotherapiezentrum Sonnenberg GmbH & Co. KG", site: "Hauptpraxis Friedrichshafen" };

const controller = "bodensee-it-head-office-controller";
const server = "hollenstein-accounting-server-01";
const gateway = "hollenstein-production-gateway";
const reception = "sonnenberg-empfang-arbeitsplatz-02";
const privateLaptop = "annemarie-private-thinkpad-x1";
const source = "hollenstein-online-ordering-portal";
const script = "rotate-and-compress-accounting-logs";
const person = "Annemarie Schellenberg-Oberholzer";
const laptop = "ThinkPad X1 Carbon of the head of accounting";

const inDays = (days) => new Date(Date.now() + days * 86_400_000).toLocaleDateString("sv");
const at = (customer) => ["--customer", customer.code, "--site", customer.site];

/** Adds the customers, their machines and their invites. Returns the state folder of the private laptop. */
async function addMachines(s, warren) {
	const knock = (name, terms, ...flags) => {
		const state = s.folder();
		s.warrenIn(state, "join", JSON.parse(warren("invite", "--json", ...terms)).link, "--yes", "--no-wait", "--name", name, ...flags);
		return state;
	};
	const admit = (name, terms, ...flags) => {
		const state = knock(name, terms, ...flags);
		warren("approve", name, "--yes");
		return state;
	};
	for (const customer of [bakery, practice]) {
		warren("customers", "add", customer.code, "--name", customer.name, "--contact", `${person}, +41 52 555 01 42`, "--yes");
		warren("invite", "--lasting", ...at(customer), "--tag", "managed-workstation", "--tag", "ground-floor");
	}
	await up(s, admit(server, [...at(bakery), "--tag", "accounting-server", "--tag", "nightly-backup"]));
	await up(s, admit(gateway, [...at(bakery), "--role", "gateway"]));
	admit(reception, at(practice));
	admit("maximilian-service-notebook", ["--role", "technician"], "--person", "maximilian-brandenberger");
	knock("sonnenberg-behandlungsraum-tablet-03", at(practice));
	warren("gateway", "routes", "add", "127.0.11.0/24", "--gateway", gateway, "--yes");
	warren("gateway", "adopt", "dispatch-office-label-printer", "127.0.11.20", "--gateway", gateway, "--tag", "label-printer", "--yes");
	return up(s, admit(privateLaptop, ["--owner-device", "--customer", bakery.code]));
}

/** Adds two sources that fail with long reasons, and who is told of it. */
async function addMonitoring(s, warren) {
	const unavailable = createServer((_, answer) => answer.writeHead(503, { connection: "close" }).end());
	await once(unavailable.listen(0, "127.0.0.1"), "listening");
	s.endings.push(() => unavailable.close());
	const address = `http://127.0.0.1:${unavailable.address().port}`;
	const polled = [...at(bakery), "--poller", gateway, "--every", "10s"];
	warren("sources", "add", "http", source, `${address}/ordering/health`, ...polled);
	warren("sources", "add", "tcp", "cold-store-temperature-controller", `127.0.0.1:${await s.freePort()}`, ...polled);
	warren("alerts", "notify", "apply", s.file(`receivers:\n  - name: hollenstein-on-call-technicians\n    webhook: http://127.0.0.1:${await s.freePort()}/alerts\n`));
	warren("alerts", "maintenance", `customer:${practice.code}`, "--for", "2d");
	await until("both sources have failed", () => JSON.parse(warren("sources", "--json")).every((added) => added.reason));
}

/** Adds a script, jobs, a backup, a secret and a ticket. Returns the IDs of a job and of the ticket. */
async function addWork(s, warren) {
	const text = "#!/bin/sh\n# --- warren\n# description: Compresses the logs of the accounting software, and deletes those older than a year.\n# ---\ntrue\n";
	warren("script", "add", s.file(text), "--name", script);
	const create = (name, selector, ...flags) => warren("job", "create", selector, "--name", name, "--yes", ...flags, "--", "echo", "The ledger was exported to the tax adviser's folder.");
	const job = create("export-the-ledger-for-the-tax-adviser", server);
	create("weekly-cleanup-of-temporary-patient-files", `customer:${practice.code}`, "--every", "@yearly");
	await until("the server runs commands", () => warren("run", server, "--yes", "--reason", "The monthly closing hangs at the export of the ledger", "--", "echo", "done"));

	const store = "provider-datacentre-backup-storage";
	warren("snapshots", "stores", "add", store, "--on", controller, "--dir", s.folder());
	warren("snapshots", "plans", "add", "accounting-database-every-night", server, reception, "--store", store, "--path", dirname(s.file("ledger")));
	await until("the server is backed up", () => warren("snapshots", "take", server) !== undefined);

	const note = "The administrator of the router in the production hall";
	warren("secrets", "add", "production-hall-router-administrator", "--customer", bakery.code, "--note", note, "--secret-file", s.file("correct horse"));
	const title = "The label printer in the dispatch office prints empty labels since Monday";
	const ticket = warren("tickets", "open", title, "It was restarted twice.", "--device", server, "--mail", "annemarie.schellenberg@hollenstein.example");
	return { job, ticket: /T-\w+/.exec(ticket)[0] };
}

/** Adds a row to every table of the register. Returns the ID of the laptop's row. */
function addRows(warren) {
	const set = (table, name, ...fields) => JSON.parse(warren("register", "set", table, `name=${name}`, ...fields, "--customer", bakery.code, "--json")).id;
	const vendor = "Ostschweizer Telekommunikation AG";
	const uplink = "Fibre uplink of the production hall";
	const department = "department=Finance and Administration";
	const location = `location=${bakery.site}`;
	const model = "model=ThinkPad X1 Carbon Gen 12";
	set("people", person, "email=annemarie.schellenberg@hollenstein.example", "phone=+41 52 555 01 42", "role=Head of Accounting", department, location, "emergency=yes");
	set("people", "Konstantin Papadopoulos-Meier", "role=Regional Sales Representative", department, location, "remote_days=3");
	set("vendors", vendor, "contact=Business customer service desk", "email=geschaeftskunden@ostschweizer-telekom.example", "phone=0800 555 222", "website=https://ostschweizer-telekom.example/business");
	set("contracts", "Business fibre with a guaranteed repair time", `vendor=${vendor}`, `start=${inDays(-340)}`, `expires=${inDays(25)}`, "renews_months=12", "notice=14 days", "cost=CHF 1189", "billed=monthly");
	set("contracts", "Accounting suite, professional edition", "kind=licence", `vendor=${vendor}`, "seats=25", "program=accounting-suite", `expires=${inDays(20)}`, "cost=CHF 12400", "billed=yearly");
	set("components", uplink, "kind=service", `vendor=${vendor}`, location);
	set("components", "Payroll and financial accounting", "kind=operation", "critical=yes", `needs=${server},${uplink}`, "update_within=2 days");
	set("components", "Spare laptop for the sales representatives", "kind=laptop", "state=in stock", model, location, "cost=CHF 1890");
	set("decisions", "Replace the fax machine in the dispatch office", "action=replace", `about=${uplink}`, `responsible=${person}`, `due=${inDays(-3)}`, "state=approved");
	set("runbooks", "Power failure in the production hall", `site=${bakery.site}`, `about=${uplink}`, `key_holders=${person}`, "access=Through the delivery entrance, then the second rack.");
	set("rules", "Regional Sales Representative", department, "laptop=yes");
	warren("loans", "request", person, "--customer", bakery.code, "--method", "courier", "--due", inDays(20));
	return set("components", laptop, "kind=laptop", "state=in use", "tag=HOL-2026-00417", "serial=PF4XK9ZT2026", model, `holder=${person}`, location, `warranty_ends=${inDays(12)}`);
}

/** Makes the mesh. Returns the state folders of two consoles, and the addresses of the pages that show one thing. */
export async function fill(s) {
	const state = s.folder();
	const warren = (...args) => s.warrenIn(state, ...args);
	warren("init", "--name", "bodensee-it-services", "--node", controller);
	await up(s, state);
	const owner = await addMachines(s, warren);
	await addMonitoring(s, warren);
	const { job, ticket } = await addWork(s, warren);
	const row = addRows(warren);
	const details = [
		`customers/${bakery.code}`,
		`customers/${practice.code}`,
		`customers/${practice.code}/onboarding`,
		`devices/${server}`,
		`devices/${reception}`,
		`devices/${source}`,
		`compare/${server}/${gateway}`,
		`sites/${JSON.parse(warren("gateway", "sites", "--json"))[0].label}`,
		`jobs/${job}`,
		`scripts/${script}`,
		`desk/${ticket}`,
		`register/components/${row}`,
	];
	return { state, owner, details };
}

/** The names in the page table. The table loads only in a browser, so it is read as text. */
export function pageNames() {
	const table = readFileSync(new URL("../../src/pages/table.ts", import.meta.url), "utf8");
	const names = [...table.matchAll(/pages: (\["[^\]]*\])/g)].flatMap(([, list]) => JSON.parse(list));
	assert(names.includes("overview"), "the page table was not understood; adapt pageNames to src/pages/table.ts");
	return names;
}

/** Waits until the page has loaded, which is when nothing is pending and its text has stayed the same for a moment. */
async function loaded(page, where) {
	let before;
	await until(`${where} has loaded`, async () => {
		const text = await page.locator("main").evaluate((main) => (main.querySelector(".skeleton") ? "" : main.textContent.replace(/\d+/g, "")));
		const isSteady = text !== "" && text === before;
		before = text;
		return isSteady;
	});
}

/** Checks what the page shows at both widths. The windows are high, so that a picture has the whole page. */
async function checkWidths(s, page, where) {
	for (const { width } of [phone, desktop]) {
		await page.setViewportSize({ width, height: 1400 });
		await loaded(page, where);
		for (const fault of await layoutFaults(page)) {
			s.wrong.push(`${where} at ${width} pixels: ${fault}`);
		}
		await s.picture(page, `names-${where.replaceAll(/[ /]/g, "-")}-${width}`);
	}
}

/** Checks the page at an address, and each of its tabs. */
export async function checkPage(s, page, language, address) {
	await s.go(page, `#/${address}`);
	await checkWidths(s, page, `${language} ${address}`);
	const tabs = page.locator("main [role=tablist]").first().getByRole("tab");
	for (let i = 1; i < (await tabs.count()); i++) {
		await tabs.nth(i).click();
		await checkWidths(s, page, `${language} ${address} tab ${i + 1}`);
	}
}

export const names = {
	async names(s) {
		const { state, owner, details } = await fill(s);
		for (const locale of ["en-GB", "de-DE"]) {
			const language = locale.slice(0, 2);
			const options = { locale, reducedMotion: "reduce" };
			const page = await s.enter(options, state);
			for (const address of [...pageNames().filter((name) => name !== "owner"), ...details]) {
				await checkPage(s, page, language, address);
			}
			if (language === "en") {
				await switchTo(page, bakery.name);
				await checkPage(s, page, `${language} switched`, "devices");
			}
			await checkPage(s, await s.enter(options, owner), language, "owner");
		}
	},
};
