import { afterEach, beforeEach, expect, it, vi } from "vitest";

/** A fake of the node's end of a terminal's WebSocket. */
class FakeSocket {
	static readonly OPEN = 1;
	static all: FakeSocket[] = [];
	readyState = 1;
	asked: object | undefined;
	typed = "";
	onopen?: () => void;
	onclose?: (e: { code: number }) => void;
	onmessage?: (e: { data: unknown }) => void;
	constructor() {
		FakeSocket.all.push(this);
	}
	send(m: string | Uint8Array): void {
		if (typeof m === "string") {
			this.asked ??= JSON.parse(m).open;
		} else {
			this.typed += Buffer.from(m);
		}
	}
	close(): void {
		this.readyState = 3;
	}
	say(word: object): void {
		if (this.readyState === 1) {
			this.onmessage?.({ data: word instanceof Uint8Array ? word.buffer : JSON.stringify(word) });
		}
	}
	open(held: boolean, proof = "the node's"): void {
		this.onopen?.();
		this.say({ proof });
		this.say({ opened: { session: "s", osUser: "kim", attached: held ? { terminal: "t", generation: 3, input: 0, output: 0, modes: "" } : undefined } });
	}
	cut(code = 1006): void {
		this.close();
		this.onclose?.({ code });
	}
}

vi.stubGlobal("WebSocket", FakeSocket);
vi.stubGlobal("location", new URL("http://localhost:7780"));
vi.stubGlobal("sessionStorage", { getItem: () => null });
vi.stubGlobal("addEventListener", () => undefined);
const { access } = await import("../src/api/bearer");
const { Link } = await import("../src/term/link");
const { addTab, terminals } = await import("../src/term/tabs");

const socket = (): FakeSocket => FakeSocket.all.at(-1) as FakeSocket;
const tab = () => terminals.get().at(-1);
const wait = () => vi.advanceTimersByTime(60_000);

function connected(held: boolean) {
	const screen = { size: () => ({ columns: 80, rows: 24 }), write: vi.fn(), clear: vi.fn(), interrupt: vi.fn(), inputLost: vi.fn(), announced: vi.fn() };
	const link = new Link(addTab("id", "kiosk", ""), screen);
	link.open();
	socket().open(held);
	return { link, screen };
}

beforeEach(() => {
	vi.useFakeTimers();
	FakeSocket.all = [];
	access.set({ kind: "in" });
});
afterEach(() => void vi.useRealTimers());

it("a program that took the node's port gets no input and shows no output", () => {
	const { link, screen } = connected(true);
	socket().say(new Uint8Array(5));
	socket().cut();
	link.type(Buffer.from("secret"));
	screen.write.mockClear();
	wait();
	socket().say(new Uint8Array(9));
	socket().open(true, "a guess");
	expect([socket().typed, tab()?.phase, screen.write.mock.calls]).toEqual(["", "lost", []]);
	wait();
	socket().open(true);
	expect(socket().asked).toMatchObject({ user: "kim", resume: { terminal: "t", generation: 3, output: 5 } });
	expect(socket().typed).toBe("secret");
});

it("a terminal that is not held gets a new shell, without the input of the old one", () => {
	const { link, screen } = connected(false);
	link.type(Buffer.from("rm "));
	socket().cut();
	link.type(Buffer.from("*\r"));
	wait();
	socket().open(false);
	link.type(Buffer.from("ls"));
	expect([socket().typed, screen.interrupt.mock.calls]).toEqual(["ls", [["reopened"]]]);
});

it.each([
	["not found", "terminal-gone", { hold: true }],
	["conflict", "terminal-taken", { resume: { terminal: "t", generation: 0 } }],
])("after %s, %s, only a person opens it again, and waiting input is dropped", (kind, code, asked) => {
	const { link } = connected(true);
	socket().cut();
	link.type(Buffer.from("reboot\r"));
	wait();
	socket().say({ error: { kind, said: { code } } });
	wait();
	expect([FakeSocket.all.length, tab()?.phase]).toEqual([2, "ended"]);
	link.open();
	socket().open(true);
	expect(socket()).toMatchObject({ asked, typed: "" });
});

it("an expired sign-in resumes after the next one", () => {
	connected(true);
	socket().say({ error: { kind: "denied", said: { code: "console-over" } } });
	access.set({ kind: "expired" });
	wait();
	expect(FakeSocket.all).toHaveLength(1);
	access.set({ kind: "in" });
	wait();
	expect(FakeSocket.all).toHaveLength(2);
});

it.each([
	[1000, true],
	[1006, false],
])("a hang-up that is answered by the close code %d is confirmed: %s", async (code, want) => {
	const done = connected(true).link.hangUp();
	socket().cut(code);
	expect(await done).toBe(want);
});
