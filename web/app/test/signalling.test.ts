import { afterEach, expect, it, vi } from "vitest";
import { Signalling } from "../src/assist/signalling";

afterEach(() => {
	vi.useRealTimers();
	vi.unstubAllGlobals();
});

/** Starts a Signalling whose sockets are fakes that never answer. */
function start() {
	vi.useFakeTimers();
	vi.stubGlobal("window", globalThis);
	vi.stubGlobal("location", { host: "anna.help.example" });
	const sockets = vi.fn(
		class {
			close = vi.fn();
		},
	);
	vi.stubGlobal("WebSocket", sockets);
	const listener = { state: vi.fn(), interrupted: vi.fn(), over: vi.fn() };
	return { sockets, listener, signalling: new Signalling({ key: "key" }, listener) };
}

it("a page hangs up after a minute of silence", () => {
	const { listener } = start();
	vi.advanceTimersByTime(59_000);
	expect(listener.interrupted).toHaveBeenCalled();
	expect(listener.over).not.toHaveBeenCalled();
	vi.advanceTimersByTime(15_000);
	expect(listener.over).toHaveBeenCalledExactlyOnceWith("lost");
});

it("a tab that was suspended connects again before it gives up", () => {
	const { listener, sockets } = start();
	vi.setSystemTime(Date.now() + 200_000);
	vi.advanceTimersByTime(15_000);
	expect(sockets).toHaveBeenCalledTimes(2);
	expect(listener.over).not.toHaveBeenCalled();
});
