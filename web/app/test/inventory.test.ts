import { create } from "@bufbuild/protobuf";
import { readdirSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { sectionsOf } from "../src/device/sections";
import { EventSchema, InventorySchema } from "../src/gen/inventory_pb";
import { de } from "../src/text/de";
import { en } from "../src/text/en";
import { eventWords } from "../src/text/event";

it("lists what has failed first, and filters every list at once", () => {
	const inventory = create(InventorySchema, {
		services: [
			{ name: "cron", state: "constructor" },
			{ name: "nginx", state: "failed" },
		],
		packages: [{ name: "nginx", version: "1.24" }],
		accounts: [{ name: "eve", admin: true }],
	});
	const shown = (filter: string): string[] => sectionsOf(inventory, filter, en, "en").map((s) => `${s.name}: ${s.rows.map((r) => r.cells.join(" ")).join(", ")}`);
	expect(shown("")[0]).toBe("services: nginx failed, cron constructor");
	expect(shown(" NGINX")).toEqual(["services: nginx failed", "packages: nginx 1.24"]);
});

it("shows the event log of Windows, and no shells", () => {
	const inventory = create(InventorySchema, {
		os: { name: "windows" },
		accounts: [{ name: "Jörg", uid: 1001 }],
		eventLog: [{ log: "System", level: "error", source: "disk", id: 7, count: 3, message: "Bad block" }],
	});
	const [log, accounts] = sectionsOf(inventory, "", de, "de");
	expect(log?.rows).toEqual([{ cells: ["System: disk 7\nBad block", expect.stringContaining("3×"), "Fehler"], marked: true }]);
	expect(accounts?.headers).not.toContain("Shell");
});

it("lists outdated programs apart from the updates", () => {
	const git = { manager: "choco", id: "git", name: "<b>Git</b>", installed: "1", available: "2", pinned: true };
	const sections = sectionsOf(create(InventorySchema, { programs: { programs: [git] } }), "", de, "de");
	expect(sections.map((s) => [s.name, s.rows[0]?.cells])).toEqual([["programs", ["<b>Git</b>\nchoco:git", "1 → 2", "fixiert"]]]);
});

it("has a label for each section that a machine reads", () => {
	const folder = new URL("../../../fleet/inventory/", import.meta.url);
	const source = readdirSync(folder)
		.filter((name) => name.endsWith(".go") && !name.endsWith("_test.go"))
		.map((name) => readFileSync(new URL(name, folder), "utf8"))
		.join("");
	const sections = new Set([...source.matchAll(/\{section: "(\w+)"/g)].map((m) => m[1]));
	expect([...sections].sort()).toEqual(Object.keys(en.inventory.sections).sort());
});

it.each([
	[{ kind: "package.changed", subject: "nginx", before: "1.22", after: "1.24" }, "Paket nginx: 1.22 → 1.24"],
	[{ kind: "service.changed", subject: "cups", before: "running", after: "failed" }, "Dienst cups: läuft → fehlgeschlagen"],
	[{ kind: "account.added", subject: "e\u202eve" }, "Konto e ve ist hinzugekommen"],
	[{ kind: "boot.changed", before: "1", after: "2" }, "Das Gerät wurde neu gestartet"],
	[{ kind: "toString.added", summary: "as it came" }, "as it came"],
	[{ kind: "login.succeeded", subject: "<b>ann", origin: "192.0.2.7", method: "ssh publickey" }, "<b>ann hat sich von 192.0.2.7 (SSH mit Schlüssel) angemeldet"],
	[{ kind: "login.after_failures", subject: "ann", method: "console", count: 12 }, "ann hat sich nach 12 Fehlversuchen (am Gerät) angemeldet"],
	[{ kind: "login.failed", origin: "192.0.2.7", method: "ssh", count: 3 }, "3 Anmeldungen schlugen fehl, zuletzt als unbekannter Benutzer von 192.0.2.7 (SSH)"],
	[{ kind: "login.succeeded", subject: "ann", summary: "from an older controller" }, "from an older controller"],
	[{ kind: "ssh_key.added", subject: "ann SHA256:x", after: "ssh-ed25519 desk" }, "SSH-Schlüssel von ann SHA256:x ist hinzugekommen (ssh-ed25519 desk)"],
	[{ kind: "package.held", summary: "as it came" }, "as it came"],
])("says the change %j in the page's language", (event, want) => {
	expect(eventWords(create(EventSchema, event), de)).toBe(want);
});
