// Debian's xrdp on a loopback address, and FreeRDP with the file that the console hands out.
import { readFileSync } from "node:fs";
import { ask, display, on } from "./screen.mjs";
import { until, visible } from "./story.mjs";

/** Clicks the button RDP inside an element, for the host at that address. It needs root. */
export async function opensRdp(s, page, element, address) {
	const button = element.getByRole("button", { name: "RDP" });
	await button.click();
	await visible(page, "does not accept Remote Desktop");

	const log = s.file("");
	const settings = readFileSync("/etc/xrdp/xrdp.ini", "utf8").replace(/^port=3389/m, `port=tcp://${address}:3389`).replace(/^LogFile=.*/m, `LogFile=${log}`);
	s.run("xrdp", ["--nodaemon", "--config", s.file(settings)]);
	await until("xrdp listens", () => readFileSync(log, "utf8").includes("xrdp_listen_pp done"));

	const file = `${s.folder()}.rdp`;
	const [saved] = await Promise.all([page.waitForEvent("download"), button.click()]);
	await saved.saveAs(file);

	// FreeRDP opens its window once the connection stands.
	const x = await display(s);
	const client = on(s, x, "xfreerdp", [file, "/cert:ignore", "/u:nobody", "/p:none"], { HOME: x.dir });
	await until("FreeRDP is connected", () => ask(x, "xdotool", "search", "--name", "FreeRDP") !== "");
	client.kill();
	for (const { id } of JSON.parse(s.warren("sessions", "--json")).filter(({ verb }) => verb === "forward")) {
		s.warren("sessions", "kill", id, "--yes");
	}
}
