import { problemOf } from "../../api/fault";
import { refresh } from "../../api/polled";
import type { Progress } from "../../gen/snapshots_pb";
import { askToUnlock, isLocked } from "../../lib/unlock";

/** Reads a stream to its end. One that has met a locked key has done nothing, and is opened again once the key is unlocked. */
export async function follow(open: () => AsyncIterable<Progress>, heard?: (p: Progress) => void): Promise<void> {
	try {
		for await (const p of open()) {
			heard?.(p);
		}
	} catch (e) {
		if (!isLocked(problemOf(e)) || !(await askToUnlock())) {
			throw e;
		}
		await follow(open, heard);
	} finally {
		void refresh("backups");
	}
}
