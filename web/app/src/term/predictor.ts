/** The cursor's place, and the characters of its line, one for each column. */
export interface CursorLine {
	row: number;
	column: number;
	cells: string[];
	/** False in a full-screen editor, and in the continuation of a wrapped line. */
	needsPrompt: boolean;
}

interface Key {
	character: string;
	typedAt: number;
	/** A new run starts with each key that is no plain character, such as Enter, and with output that is no echo. */
	run: number;
}

/** Letters and signs that are one column wide in every terminal: Latin, Greek and Cyrillic. */
const plain = /^[\u0020-\u007e\u00a1-\u00ac\u00ae-\u024f\u0384-\u0481]$/;
/** A password prompt may answer each key with a sign or an x, so their echo proves nothing. */
const provesEcho = /[^\P{L}xX]|\p{N}/u;

// Times are in milliseconds.
const slowEcho = 30;
const shortestPatience = 1000;
/** How long a key that was not echoed is remembered. */
const keyLifetime = 10_000;

/**
 * Predictor decides which typed characters to show before the device echoes them. It shows those of
 * a run only after the device has echoed one of that run, so it shows no password.
 */
export class Predictor {
	private keys: Key[] = [];
	private run = 0;
	private echoedRun: number | undefined;
	private echoTime = 0;
	private lacksPrompt = false;
	private last: CursorLine | undefined;

	typed(text: string, now: number): void {
		if (plain.test(text)) {
			this.keys.push({ character: text, typedAt: now, run: this.run });
		} else {
			this.run++;
		}
	}

	/** Compares the screen after some output with the keys that wait for their echo. */
	observe(line: CursorLine, now: number): void {
		const before = this.last;
		this.last = line;
		if (before?.row !== line.row || line.column < before.column) {
			// After a backspace it is still the same line.
			const isSameLine = before?.row === line.row && line.cells.slice(0, line.column).every((cell, i) => cell === before.cells[i]);
			this.lacksPrompt &&= isSameLine;
			this.endRun();
			return;
		}
		if (line.column === before.column) {
			return;
		}

		// The oldest key that fits counts, so that a late echo of a command never vouches for a password.
		const passed = line.cells.slice(before.column, line.column).join("");
		const index = textOf(this.keys).indexOf(passed);
		const key = this.keys[index];
		if (key === undefined || passed === "") {
			this.endRun();
			return;
		}

		// Before a program has asked for a password, the terminal still echoes what is typed ahead.
		this.lacksPrompt ||= before.column === 0 && line.needsPrompt;
		// The keys of an earlier run may be a password, which the next command resembles by chance.
		const mayTrustRun = key.run === this.run && !this.lacksPrompt;
		// An editor can also move the cursor over a letter that is there already.
		const isNew = passed !== before.cells.slice(before.column, line.column).join("");
		const skippedKeys = this.keys[index - 1]?.run === key.run;
		if (skippedKeys) {
			this.endRun();
		} else if (mayTrustRun && isNew && provesEcho.test(passed)) {
			this.echoedRun = key.run;
			this.echoTime = now - key.typedAt;
		}
		this.keys.splice(0, index + passed.length);
	}

	/** Returns the characters to show at the cursor. */
	prediction(now: number): string {
		const keys = this.keys.filter((key) => key.run === this.echoedRun);
		this.keys = this.keys.filter((key) => now - key.typedAt < keyLifetime);

		const waited = now - (keys[0]?.typedAt ?? now);
		if (waited > Math.max(shortestPatience, 3 * this.echoTime)) {
			this.endRun();
			return "";
		}
		return this.echoTime < slowEcho ? "" : textOf(keys);
	}

	private endRun(): void {
		this.echoedRun = undefined;
		this.run++;
	}

	get isWaiting(): boolean {
		return this.keys.length > 0;
	}
}

function textOf(keys: Key[]): string {
	return keys.map((key) => key.character).join("");
}
