// Onboarding's install lines, before and after packages are published, in a mesh of its own.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { assert, navigate, visible } from "../story.mjs";
import { up } from "./week.mjs";

/** Makes a deb and the header of an MSI, and returns their paths. */
function packages(dir) {
	const deb = join(dir, "warren.deb");
	mkdirSync(join(dir, "root/DEBIAN"), { recursive: true });
	mkdirSync(join(dir, "root/usr/bin"), { recursive: true });
	writeFileSync(join(dir, "root/DEBIAN/control"), "Package: warren\nVersion: 1.2.0-1\nArchitecture: amd64\nMaintainer: x\nDescription: x\n");
	writeFileSync(join(dir, "root/usr/bin/warren"), "program");
	execFileSync("dpkg-deb", ["-Zgzip", "-b", join(dir, "root"), deb]);
	const msi = join(dir, "warren_1.2.0_windows_amd64.msi");
	const header = Buffer.alloc(1024);
	header.write("d0cf11e0a1b11ae1", "hex");
	header[30] = 9;
	writeFileSync(msi, header);
	return [deb, msi];
}

export const lines = {
	async lines(s) {
		const state = s.folder();
		s.warrenIn(state, "init", "--name", "provider", "--node", "office");
		const page = await s.enter({}, await up(s, state));
		s.warrenIn(state, "customers", "add", "acme", "--name", "Acme", "--yes");
		await navigate(page, "Customers");
		await page.getByRole("link", { name: "Acme" }).click();
		await page.getByRole("button", { name: "Add machines" }).click();
		const showFor = async (name) => {
			await page.getByRole("radio", { name }).check();
			await page.getByRole("button", { name: "Show installer link" }).click();
		};
		await showFor("Servers");
		await visible(page, "warren update --publish -- FILES");
		await s.show(page, "lines-unpublished");

		const files = packages(s.folder());
		s.warrenIn(state, "update", "--publish", "--", ...files);
		await showFor("Desks");
		const link = await page.locator("[data-link]").innerText();
		for (const [i, file] of files.entries()) {
			const line = await page.locator("[data-install-lines] code").nth(i).innerText();
			const hash = createHash("sha256").update(readFileSync(file)).digest("hex");
			assert(line.includes(hash) && line.includes(link), `the line for ${file} lacks its hash or the link`);
		}
		await s.show(page, "lines");
		const tags = JSON.parse(s.warrenIn(state, "invites", "--json")).flatMap((invite) => invite.tags);
		assert(tags.sort().join() === "desk,server", `the links have the tags ${tags}`);
	},
};
