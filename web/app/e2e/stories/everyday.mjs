// The manual's pictures of backups, tickets and the continuity plan, with ordinary content.
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until, visible } from "../story.mjs";
import { card } from "./sensors.mjs";

async function backUp(s) {
	const root = mkdtempSync(join(tmpdir(), "srv-"));
	s.folders.push(root);
	const shop = join(root, "shop");
	mkdirSync(shop);
	for (let day = 1; day <= 28; day++) {
		writeFileSync(join(shop, `orders-${day}.csv`), "4711,2,19.90\n".repeat(50_000));
	}
	s.warren("snapshots", "stores", "add", "archive", "--on", "hq-2", "--dir", join(root, "backups"));
	s.endings.unshift(() => s.warren("snapshots", "stores", "remove", "archive", "--yes"));
	s.warren("snapshots", "plans", "add", "shop", "kiosk-1", "kiosk-2", "kiosk-3", "--path", shop, "--store", "archive", "--max-restore", "30m");
	s.endings.unshift(() => s.warren("snapshots", "plans", "remove", "shop", "--yes"));
	await until("the machines are backed up", () => s.warren("snapshots", "take", "kiosk-1", "kiosk-2", "kiosk-3", "--json"));
	s.warren("snapshots", "verify", "kiosk-1", "kiosk-2");
}

function fillRegister(s) {
	for (const [table, name, ...fields] of [
		["people", "Kim Keller", "phone=+41 44 555 01 01", "emergency=yes"],
		["vendors", "Fibre Ltd", "phone=0800 555 222", "engage=Quote line 4711."],
		["components", "Uplink", "kind=service", "vendor=Fibre Ltd"],
		["components", "Card payments", "kind=operation", "critical=yes", "needs=Uplink,kiosk-1", "update_within=2 days"],
		["runbooks", "Server room", "site=Basel", "key_holders=Kim Keller", "access=Back door, then rack 2."],
		["runbooks", "Shop floor", "site=Paris", "key_holders=Kim Keller", "access=Ask at the reception."],
	]) {
		s.warren("register", "set", table, `name=${name}`, ...fields);
		s.endings.unshift(() => s.warren("register", "remove", table, name, "--yes"));
	}
}

function openTickets(s) {
	const me = JSON.parse(s.warren("technicians", "--json")).find((t) => t.admin).name;
	const open = (title, device) => {
		const id = s.warren("tickets", "open", title, "--device", device);
		s.endings.unshift(() => s.warren("tickets", "close", id));
		return id;
	};
	s.warren("tickets", "assign", open("The card reader declines every payment", "kiosk-1"), me);
	open("The receipt printer jams", "kiosk-2");
	open("The screen flickers after lunch", "kiosk-4");
	const answered = open("A new colleague needs an account", "kiosk-3");
	s.warren("tickets", "assign", answered, me);
	s.warren("tickets", "answer", answered, "The account is ready.");
}

export const everyday = {
	async everyday(s) {
		await backUp(s);
		fillRegister(s);
		openTickets(s);
		const page = await s.enter();
		await s.go(page, "#/backups");
		await visible(page, "2 verified");
		await visible(card(page, "Stores"), "Working");
		await s.show(page, "backup-list");
		await s.go(page, "#/tickets");
		await visible(page, "The receipt printer jams");
		await s.show(page, "ticket-queue");
		await s.go(page, "#/continuity");
		await visible(page, "Back door, then rack 2.");
		await s.show(page, "continuity-plan");
	},
};
