const longestWaitMs = 15_000;
/** A display that is gone is asked for this long, since its server may only restart. */
const goneForMs = 60_000;
/** A device that was told to restart is waited for this long, and asked more often. */
const restartMs = 10 * 60_000;
const longestRestartWaitMs = 5000;

/** Decides when a desktop that was lost is tried again, and when the page gives up. */
export class Retries {
	private attempts = 0;
	/** Since when the device has answered without its display. */
	private goneSince: number | undefined;
	private restartEnds: number | undefined;
	private wasOffline = false;

	expectRestart(): void {
		this.restartEnds = Date.now() + restartMs;
		this.wasOffline = false;
	}

	/** The device has been down since it was told to restart, so its displays may have new names. */
	get hasRestarted(): boolean {
		return this.awaitsRestart && this.wasOffline;
	}

	/** The session was lost, and not ended by the technician for another one. */
	get isRetrying(): boolean {
		return this.attempts > 0;
	}

	get awaitsRestart(): boolean {
		return this.restartEnds !== undefined && Date.now() < this.restartEnds;
	}

	/** The picture is back. */
	reset(): void {
		this.attempts = 0;
		this.goneSince = undefined;
		this.restartEnds = undefined;
	}

	/** Takes the outcome of an attempt, and tells whether another follows. A device that is offline is never given up. */
	goOnAfter(outcome: "gone" | "offline"): boolean {
		if (outcome === "offline") {
			this.goneSince = undefined;
			this.wasOffline = true;
			return true;
		}
		if (this.goneSince === undefined) {
			this.goneSince = Date.now();
			this.attempts = 0;
		}
		return this.awaitsRestart || Date.now() - this.goneSince < goneForMs;
	}

	/** Counts an attempt, and returns the milliseconds until it. */
	nextWait(): number {
		const wait = 1000 * 1.6 ** this.attempts;
		this.attempts++;
		return Math.min(wait, this.awaitsRestart ? longestRestartWaitMs : longestWaitMs);
	}
}
