import { useCallback, useState } from "react";
import { problemOf } from "../api/fault";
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

/** The refusals of a change that somebody else's has overtaken. What the page shows is then out of date. */
const overtaken = ["changed-meanwhile", "removed-meanwhile", "exists-already"];

let latest = Promise.resolve(true);

/** The act that was begun last. It resolves to whether that has succeeded. */
export const latestAct = (): Promise<boolean> => latest;

export function useAct(): Act {
	const [busy, setBusy] = useState(false);
	const [error, setError] = useState<unknown>(null);
	const run = useCallback(async (what: () => Promise<unknown>): Promise<void> => {
		const attempt = async (): Promise<boolean> => {
			try {
				await what();
				return true;
			} catch (failed) {
				setError(failed);
				if (overtaken.includes(problemOf(failed).said?.code ?? "")) {
					void cache.invalidateQueries();
				}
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
