import { useEffect, useState, useSyncExternalStore } from "react";
import { pause } from "../../api/watch";
import type { LiveFrame } from "../../gen/live_pb";
import { liveService } from "./queries";

/** A frame has the first so many processes by each column. */
export const topProcesses = 100;

function onVisibility(heard: () => void): () => void {
	document.addEventListener("visibilitychange", heard);
	return () => document.removeEventListener("visibilitychange", heard);
}

/** The newest frame of a device's live view, which runs only while somebody can see it. A broken stream is opened again. */
export function useFrames(device: string, wanted: boolean): { frame?: LiveFrame; error?: unknown } {
	const [last, setLast] = useState<{ frame?: LiveFrame; error?: unknown }>({});
	const visible = useSyncExternalStore(onVisibility, () => !document.hidden);
	useEffect(() => {
		if (!wanted || !visible) {
			return;
		}
		const stop = new AbortController();
		const { signal } = stop;
		void (async () => {
			while (!signal.aborted) {
				try {
					for await (const frame of liveService.watch({ device, processes: topProcesses }, { signal })) {
						setLast({ frame });
					}
				} catch (error) {
					if (signal.aborted) {
						return;
					}
					setLast({ error });
				}
				await pause(5000, signal);
			}
		})();
		return () => stop.abort();
	}, [device, wanted, visible]);
	return last;
}
