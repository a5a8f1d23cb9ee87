import "./browser";
import { posix } from "node:path";
import { expect, it } from "vitest";
import { rolledUp, type Viewer } from "../src/lib/page";
import { parseRoute } from "../src/lib/router";
import { entriesFor, pageNamed, pagesKnownAs } from "../src/pages/table";

const sources = import.meta.glob<string>(["../src/**/*.{ts,tsx}", "!../src/gen/**"], { eager: true, query: "?raw", import: "default" });
const folderOf = (path: string): string | undefined => /^\.\.\/src\/pages\/([^/]+)\//.exec(path)?.[1];

it("the page table has every page once", () => {
	const declared = Object.keys(sources).filter((path) => path === `../src/pages/${folderOf(path)}/page.ts`);
	const listed = (ownership: string): string[] => entriesFor({ technician: "anna", admin: true, ownership }).flatMap((e) => e.pages.map((p) => p.name));
	expect(["owner", ...listed("")].sort()).toEqual(declared.map(folderOf).sort());
	expect(listed("owner")).toEqual(listed("").map((name) => (name === "overview" ? "owner" : name)));
});

it("nobody is sent to a page that refuses them", () => {
	const pages = (who: Viewer, among?: string): string =>
		entriesFor(who)
			.map((e) => e.pages.map((p) => p.name).filter((name) => among?.split(" ").includes(name) ?? true).join(" "))
			.filter((g) => g !== "")
			.join(" | ");
	// A new page for technicians needs no entry here.
	const all = "overview | tickets | alerts compare reports | customers | devices sites network | patches | backups | terminal sessions | jobs scripts | register | access technicians invites audit mesh";
	expect(pages({ technician: "anna", admin: true, ownership: "" }, `owner ${all}`)).toBe(all);
	expect(pages({ technician: "ines", admin: false, ownership: "" }, `owner ${all}`)).toBe(all.replace("audit ", ""));
	expect(pages({ technician: "", admin: false, ownership: "owner" })).toBe("owner | devices network | sessions");
	expect(pages({ technician: "", admin: false, ownership: "" })).toBe("overview | devices network | sessions");
});

it("the navigation has at most eleven entries, and one with a single page has its title", () => {
	expect(entriesFor({ technician: "anna", admin: true, ownership: "" }).length).toBeLessThanOrEqual(11);
	expect(entriesFor({ technician: "", admin: false, ownership: "owner" }).map((e) => e.title.en)).toEqual(["This machine", "Devices", "Sessions"]);
});

it("an entry counts what is urgent on its pages before anything else", () => {
	expect(rolledUp([{ n: 7 }, { n: 2, urgent: true }, { n: 1, urgent: true }])).toEqual({ n: 3, urgent: true });
	expect(rolledUp([{ n: 0, urgent: true }, { n: 4 }, { n: 5 }])).toEqual({ n: 4 });
});

it("an address leads to its page, and an unknown one to the overview", () => {
	expect(["jobs", "owner", "nowhere", "constructor"].map((name) => pageNamed(name).name)).toEqual(["jobs", "owner", "overview", "overview"]);
});

it("the earlier address of the tickets still leads to them", () => {
	expect(parseRoute("#/desk/T-4F7K2M9QXA")).toMatchObject({ page: "tickets", args: ["T-4F7K2M9QXA"] });
});

it("pages are found by everyday words of both languages, but only by those who may open them", () => {
	const found = (text: string, admin = true): string[] => pagesKnownAs(text, { technician: "anna", admin, ownership: "" }).map((p) => p.name);
	const wanted = { ticket: "tickets", "help desk": "tickets", password: "secrets", restore: "backups", asset: "register", technician: "technicians", staff: "technicians", kennwort: "secrets", update: "patches" };
	expect(Object.keys(wanted).map((text) => found(text))).toEqual(Object.values(wanted).map((name) => [name]));
	expect(pagesKnownAs("smtp", { technician: "anna", admin: true, ownership: "" })).toMatchObject([{ name: "alerts", tab: "receivers" }]);
	expect([found("replay"), found("replay", false), found("store")]).toEqual([["recordings"], [], []]);
});

it("of a page's folder, other code imports only page.ts", () => {
	const reaching = Object.entries(sources).flatMap(([path, source]) =>
		[...source.matchAll(/ from "(\.[^"]*)"/g)]
			.map((m) => posix.join(posix.dirname(path), m[1] ?? ""))
			.filter((to) => folderOf(to) !== undefined && folderOf(to) !== folderOf(path) && !to.endsWith("/page"))
			.map((to) => `${path} imports ${to}`),
	);
	expect(reaching).toEqual([]);
});
