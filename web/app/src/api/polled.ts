import type { CallOptions } from "@connectrpc/connect";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { cache } from "./queries";

/** The last answer to a question that is asked again and again. */
export interface Polled<T> {
	data: T | undefined;
	/** When data came. */
	at: number;
	/** Set from a failed attempt until one succeeds, also while the next is under way. */
	error: unknown;
}

interface Options<T> {
	/** Milliseconds between attempts. */
	every: number | ((data: T) => number);
	enabled?: boolean;
	/** The answer to the previous key stays until the new one is there. */
	keep?: boolean;
}

const nothing = { data: undefined, at: 0, error: undefined };
const afterFailure = 5000;

async function attempt<T>(queryKey: unknown[], ask: (call: CallOptions) => Promise<T>, signal: AbortSignal): Promise<Polled<T>> {
	try {
		return { data: await ask({ signal, timeoutMs: 30_000 }), at: Date.now(), error: undefined };
	} catch (error) {
		return { ...(cache.getQueryData<Polled<T>>(queryKey) ?? nothing), error };
	}
}

/** Asks once, ahead of the usePolled that has the same key. */
export function prefetchPolled<T>(key: unknown[], ask: (call: CallOptions) => Promise<T>): Promise<void> {
	const queryKey = ["fleet", ...key];
	return cache.prefetchQuery({ queryKey, queryFn: ({ signal }) => attempt(queryKey, ask, signal) });
}

/** Asks while the page is visible. Watch does not cover what controllers know of the fleet. */
export function usePolled<T>(key: unknown[], ask: (call: CallOptions) => Promise<T>, options: Options<T>): Polled<T> {
	const { every, enabled = true, keep } = options;
	const queryKey = ["fleet", ...key];
	const query = useQuery<Polled<T>>({
		queryKey,
		enabled,
		queryFn: ({ signal }) => attempt(queryKey, ask, signal),
		refetchInterval: ({ state: { data: last } }) => {
			if (last?.data === undefined || last.error !== undefined) {
				return afterFailure;
			}
			return typeof every === "number" ? every : every(last.data);
		},
		refetchOnWindowFocus: true,
		staleTime: 3000,
		gcTime: 60_000,
		placeholderData: keep ? keepPreviousData : undefined,
	});
	return (enabled && query.data) || nothing;
}

/** Asks anew, after a change, for all whose key starts so. */
export const refresh = (topic: string): Promise<void> => cache.invalidateQueries({ queryKey: ["fleet", topic] });
