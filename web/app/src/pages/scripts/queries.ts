import { type Polled, usePolled } from "../../api/polled";
import { scripts } from "../../api/scripts";
import type { LibraryScript } from "../../gen/script_pb";

/** The kept versions, newest first, without their texts. */
export const useVersions = (name: string): Polled<LibraryScript[]> =>
	usePolled(["scripts", "history", name], async (call) => (await scripts.history({ name }, call)).scripts, { every: 15_000 });

/** A version with its text. */
export const useScript = (of: LibraryScript | undefined): Polled<LibraryScript> =>
	usePolled(["scripts", "text", of?.name, String(of?.version), String(of?.time)], (call) => scripts.get({ name: of?.name, version: of?.version }, call), {
		every: 600_000,
		enabled: of !== undefined,
	});
