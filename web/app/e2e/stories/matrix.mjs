// Who may do what, without the editor. The demo has no customers, and this story adds none.
import { assert, visible } from "../story.mjs";

export const matrix = {
	async matrix(s) {
		const before = s.warren("policy", "show");
		const page = await s.enter();
		const dialog = page.getByRole("dialog");
		const cell = page.getByRole("row", { name: /^All machines/ }).getByRole("cell").first();
		const choose = async (level, end) => {
			await cell.getByRole("button").click();
			await dialog.getByRole("combobox").first().selectOption({ label: level });
			if (end !== undefined) {
				await dialog.getByLabel("Ends (optional)").fill(end);
			}
			await s.show(page, "matrix-dialog");
			await dialog.getByRole("button", { name: "Review" }).click();
		};
		const apply = async () => {
			await dialog.getByRole("button", { name: "Sign and apply" }).click();
			await dialog.waitFor({ state: "detached" });
		};
		await s.go(page, "#/access");
		await cell.waitFor();
		await visible(page, "Admin: everything");

		await choose("Support", "2001-01-01T12:00");
		await visible(page, "has passed");
		await dialog.getByRole("button", { name: "Cancel" }).click();

		await choose("Support", "2099-01-01T12:00");
		await dialog.getByRole("button", { name: "Sign and apply" }).waitFor();
		assert(s.warren("policy", "show") === before, "the preview has changed the policy");
		await s.show(page, "matrix-preview");
		await apply();
		await cell.getByText("Support").waitFor();
		await cell.getByText(/^until /).waitFor();
		await s.show(page, "matrix");
		assert(s.warren("policy", "show").includes('"until": "2099-01-0'), "the policy has no end");

		await choose("Full, as on all machines"); // the grant of all admins stays
		await apply();
		await cell.getByText("Support").waitFor({ state: "detached" });
		assert(s.warren("policy", "show") === before, "the policy's text is not as it was, with its comments");
	},
};
