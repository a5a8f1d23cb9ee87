import { type ComponentType, type ReactElement, useLayoutEffect, useSyncExternalStore } from "react";
import { createStore } from "./store";

/**
 * A component whose code is fetched when it is first shown, or ahead of that.
 * React's lazy keeps a fallback for 300 ms, retries at a priority that any other
 * update can starve, and unmounts the whole console when a fetch fails.
 */
export function later<P extends object>(
	load: () => Promise<{ default: ComponentType<P> }>,
	Waiting: ComponentType<{ failed: boolean }>,
): ComponentType<P> & { ahead(): Promise<void> } {
	const code = createStore<ComponentType<P> | "loading" | "failed">("loading");
	const ahead = (): Promise<void> =>
		load().then(
			(m) => code.set(m.default),
			(e: unknown) => {
				console.warn(e);
				code.set("failed");
			},
		);
	const Later = (props: P): ReactElement => {
		const Loaded = useSyncExternalStore(code.subscribe, code.get, code.get);
		useLayoutEffect(() => void ahead(), []);
		return typeof Loaded === "string" ? <Waiting failed={Loaded === "failed"} /> : <Loaded {...props} />;
	};
	return Object.assign(Later, { ahead });
}
