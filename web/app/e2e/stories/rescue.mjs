// Runs in the lab scenario "rescue", where d1 has lost its default route and n1 is in its LAN.
import { rows, visible } from "../story.mjs";

export async function rescue(s) {
	const page = await s.enter();
	await s.go(page, "#/devices/d1");
	await visible(page, "Its neighbour n1 still hears this machine");
	await s.show(page, "device-rescue");

	await page.getByRole("button", { name: "Connect through the neighbour" }).click();
	await page.getByRole("tab", { name: /open ?d1/ }).waitFor();
	await page.locator(".xterm-helper-textarea").focus();
	await page.keyboard.type("echo defaults: $(ip route | grep -c default)\n");
	await rows(page).getByText("defaults: 0").waitFor();

	await page.reload();
	await rows(page).getByText("defaults: 0").waitFor();
	await visible(page, "via n1");
}
