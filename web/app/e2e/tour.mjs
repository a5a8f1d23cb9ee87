// Runs warren demo --tour, for the pictures and for the test of a technician's day.
import { spawn } from "node:child_process";
import { once } from "node:events";

/** Starts the tour in a folder. ready gives what it prints once it is built, and stop waits until it has ended. */
export function startTour(bin, dir) {
	const tour = spawn(bin, ["demo", "--tour", "--json", "--dir", dir], { stdio: ["ignore", "pipe", "inherit"] });
	const ended = once(tour, "exit");
	process.on("exit", () => tour.kill("SIGTERM"));
	return {
		process: tour,
		async ready() {
			let printed = "";
			for await (const chunk of tour.stdout) {
				printed += chunk;
				if (printed.endsWith("\n}\n")) {
					return JSON.parse(printed);
				}
			}
			throw new Error("the tour ended before it was ready");
		},
		async stop() {
			tour.kill("SIGTERM");
			await ended;
		},
	};
}
