import { expect, test } from "vitest";
import { Predictor } from "../src/term/predictor";

/** A terminal whose output arrives a round trip after the last step. */
class FakeTerminal {
	private readonly predictor = new Predictor();
	now = 0;

	constructor(private readonly roundTrip = 150) {
		this.show(0, "$ ");
	}

	type(keys: string): string {
		for (const key of keys) {
			this.predictor.typed(key, this.now);
		}
		return this.predictor.prediction(this.now);
	}

	show(row: number, text: string, column = text.length): string {
		this.now += this.roundTrip;
		this.predictor.observe({ row, column, cells: text.padEnd(80).split(""), needsPrompt: true }, this.now);
		return this.predictor.prediction(this.now);
	}
}

test("characters are shown after the line's first echo, until their own", () => {
	const term = new FakeTerminal();
	expect(term.type("ls")).toBe("");
	expect(term.show(0, "$ l")).toBe("s");
	expect(term.type(" ä")).toBe("s ä");
	expect(term.show(0, "$ ls ")).toBe("ä");
	expect(term.show(0, "$ ls ä")).toBe("");
});

test("nothing is predicted on a fast link", () => {
	const term = new FakeTerminal(5);
	term.type("ls");
	expect(term.show(0, "$ l")).toBe("");
});

test("a late echo of the command does not show a password that is typed ahead", () => {
	const term = new FakeTerminal();
	term.type("su\rsummer");
	expect(term.show(0, "$ s")).toBe("");
	expect(term.show(0, "$ su")).toBe("");
	expect(term.show(1, "Password: ")).toBe("");
	expect(term.type("time")).toBe("");
});

test.each(["*", "x", ".", "#"])("the mask %s is no echo of a password that begins with it", (mask) => {
	const term = new FakeTerminal();
	term.type(`${mask}secret`);
	expect(term.show(0, `$ ${mask}`)).toBe("");
});

test("a prompt on the same line ends the prediction", () => {
	const term = new FakeTerminal();
	term.type("y");
	term.show(0, "$ y");
	term.show(0, "$ y Password: ");
	expect(term.type("secret")).toBe("");
});

test("a cursor that moves over the typed letter is no echo", () => {
	const term = new FakeTerminal();
	term.show(1, " llama", 1);
	term.type("ldd");
	expect(term.show(1, " llama", 2)).toBe("");
});

test("a prediction that is not confirmed disappears, and no more follow", () => {
	const term = new FakeTerminal();
	term.type("ab");
	expect(term.show(0, "$ a")).toBe("b");
	term.now += 2000;
	expect(term.type("c")).toBe("");
	expect(term.type("d")).toBe("");
});

test("prediction resumes after a backspace without a pause in typing", () => {
	const term = new FakeTerminal();
	term.type("a\u007fbcd");
	term.show(0, "$ a");
	term.show(0, "$ ");
	term.type("efg");
	term.show(0, "$ bcd");
	expect(term.show(0, "$ bcde")).toBe("fg");
});

test.each([
	["letmein\r", "ls"],
	["hunter2\r", "test"],
	["letmein", "ls"], // the prompt has timed out
])("the password %j does not show when the command %s follows", (password, command) => {
	const term = new FakeTerminal();
	term.show(1, "Password: ");
	term.type(password);
	term.show(2, "$ ");

	let line = "$ ";
	for (const key of command) {
		expect(["", key]).toContain(term.type(key));
		line += key;
		expect(term.show(2, line)).toBe("");
	}
});

test("a password that is typed before its prompt shows no more than the device echoes", () => {
	const term = new FakeTerminal();
	term.show(1, "");
	term.type("secret");
	expect(term.show(1, "s")).toBe("");
	expect(term.show(1, "se")).toBe("");
});

test("a backspace in a password that is typed before its prompt starts no prediction", () => {
	const term = new FakeTerminal();
	term.show(1, "");
	term.type("sr\u007f");
	term.show(1, "sr");
	term.show(1, "s");
	term.type("ecret");
	expect(term.show(1, "se")).toBe("");
});

test("a prompt that replaces a line without one is predicted", () => {
	const term = new FakeTerminal();
	term.show(1, "");
	term.type("text\r");
	term.show(1, "text");
	term.show(1, "$ ");
	term.type("ls");
	expect(term.show(1, "$ l")).toBe("s");
});
