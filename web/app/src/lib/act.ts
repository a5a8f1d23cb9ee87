import { useCallback, useState } from "react";
import { outcomes, problemOf } from "../api/fault";
import { changeCount } from "../api/outcome";
import { cache } from "../api/queries";

/** Something done at a click: whether it is under way, and how it failed. */
export interface Act {
	busy: boolean;
	/** What it failed with; null where it did not. */
	error: unknown;
	run: (what: () => Promise<unknown>) => Promise<void>;
	/** Forgets the error. */
	forget: () => void;
}

/** The refusals of a change that somebody else's has overtaken. */
const overtaken = ["changed-meanwhile", "removed-meanwhile", "exists-already", "changed-since-shown", "done-already", "gone", "not-waiting", "proposal-decided", "alert-over"];

/** Asks anew for everything if an error means that what the page shows may be out of date. */
export function refreshAfter(error: unknown): void {
	const { said, outcome = "unchanged" } = problemOf(error);
	if (outcome !== "unchanged" || overtaken.includes(said?.code ?? "")) {
		void cache.invalidateQueries();
	}
}

let latest = Promise.resolve(true);

/** The act that was begun last. It resolves to whether that has succeeded. */
export const latestAct = (): Promise<boolean> => latest;

export function useAct(): Act {
	const [busy, setBusy] = useState(false);
	const [error, setError] = useState<unknown>(null);
	const run = useCallback(async (what: () => Promise<unknown>): Promise<void> => {
		const attempt = async (): Promise<boolean> => {
			const changesBefore = changeCount();
			try {
				await what();
				return true;
			} catch (failed) {
				if (failed instanceof Error && changeCount() > changesBefore && outcomes.get(failed) !== "unknown") {
					outcomes.set(failed, "partial"); // an earlier call of this act has succeeded
				}
				setError(failed);
				refreshAfter(failed);
				return false;
			} finally {
				setBusy(false);
			}
		};
		setBusy(true);
		setError(null);
		latest = attempt();
		await latest;
	}, []);
	const forget = useCallback(() => setError(null), []);
	return { busy, error, run, forget };
}
