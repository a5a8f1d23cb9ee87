import type { QueryClient } from "@tanstack/react-query";
import { createStore } from "../lib/store";
import { access, noteRefusal } from "./bearer";
import { api } from "./clients";
import { take } from "./take";

/** Whether the node speaks to this page. */
export type Line = "connecting" | "live" | "lost";
export const line = createStore<Line>("connecting");

/** Whether this machine left the mesh by this page: the node ends then. */
export const left = createStore(false);

// The node shows a sign of life every 15 s.
const silence = 40_000;
const shortest = 400;
const longest = 5000;

/**
 * Follows the node until told to stop: through its restarts, and through a new
 * bearer. A hidden tab gives its stream up. Browsers have six connections to the
 * node for all tabs, and with six streams no other request is ever sent.
 */
export async function follow(cache: QueryClient, stop: AbortSignal): Promise<void> {
	let wait = shortest;
	while (!stop.aborted) {
		if (!wanted()) {
			await untilWanted(stop);
			continue;
		}
		const began = Date.now();
		const hidden = new AbortController();
		const hide = (): void => hidden.abort();
		addEventListener("visibilitychange", hide);
		stop.addEventListener("abort", hide);
		try {
			await listen(cache, hidden.signal);
		} catch (e) {
			// Whatever else it was: it shows as "lost", and is tried again.
			noteRefusal(e);
		}
		removeEventListener("visibilitychange", hide);
		stop.removeEventListener("abort", hide);
		if (stop.aborted) {
			return;
		}
		if (hidden.signal.aborted) {
			line.set("connecting");
			continue;
		}
		line.set("lost");
		wait = Date.now() - began > 10_000 ? shortest : Math.min(wait * 1.7, longest);
		await pause(wait * (0.75 + Math.random() / 2), stop);
	}
}

async function listen(cache: QueryClient, stop: AbortSignal): Promise<void> {
	const quiet = new AbortController();
	let timer = setTimeout(() => quiet.abort(), silence);
	stop.addEventListener("abort", () => quiet.abort());
	try {
		for await (const message of api.console.watch({}, { signal: quiet.signal })) {
			clearTimeout(timer);
			timer = setTimeout(() => quiet.abort(), silence);
			take(cache, message);
			if (line.get() !== "live") {
				line.set("live");
				void cache.invalidateQueries({ queryKey: ["whoami"] });
			}
		}
	} finally {
		clearTimeout(timer);
	}
}

/** Waits, but no longer than until told to stop or the network is back. */
export function pause(ms: number, stop: AbortSignal): Promise<void> {
	return new Promise((done) => {
		const over = (): void => {
			clearTimeout(timer);
			stop.removeEventListener("abort", over);
			removeEventListener("online", over);
			done();
		};
		const timer = setTimeout(over, ms);
		stop.addEventListener("abort", over);
		addEventListener("online", over);
	});
}

const wanted = (): boolean => access.get().kind === "in" && !document.hidden;

function untilWanted(stop: AbortSignal): Promise<void> {
	return new Promise((done) => {
		const look = (): void => {
			if (wanted() || stop.aborted) {
				unsubscribe();
				removeEventListener("visibilitychange", look);
				stop.removeEventListener("abort", look);
				done();
			}
		};
		const unsubscribe = access.subscribe(look);
		addEventListener("visibilitychange", look);
		stop.addEventListener("abort", look);
		look();
	});
}
