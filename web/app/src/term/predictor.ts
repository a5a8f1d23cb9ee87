/** The cursor's place, and the characters of its line, one for each column. */
export interface CursorLine {
	row: number;
	column: number;
	cells: string[];
}

interface Key {
	character: string;
	typedAt: number;
	/** Enter, and every other key that is no plain character, starts a new run. */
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
			this.echoedRun = undefined;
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
			this.echoedRun = undefined;
			return;
		}

		// An editor can also move the cursor over a letter that is there already.
		const isNew = passed !== before.cells.slice(before.column, line.column).join("");
		const skippedKeys = this.keys[index - 1]?.run === key.run;
		if (skippedKeys) {
			this.echoedRun = undefined;
		} else if (isNew && provesEcho.test(passed)) {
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
			this.echoedRun = undefined;
			return "";
		}
		return this.echoTime < slowEcho ? "" : textOf(keys);
	}

	get isWaiting(): boolean {
		return this.keys.length > 0;
	}
}

function textOf(keys: Key[]): string {
	return keys.map((key) => key.character).join("");
}
