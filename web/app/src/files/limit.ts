export type Limit = <T>(work: () => Promise<T>) => Promise<T>;

/** Runs at most n pieces of work at a time, in the order they come. */
export function limit(n: number): Limit {
	const waiting: (() => void)[] = [];
	let free = n;
	return async (work) => {
		if (free-- <= 0) {
			await new Promise<void>((turn) => waiting.push(turn));
		}
		try {
			return await work();
		} finally {
			free++;
			waiting.shift()?.();
		}
	};
}

/** Calls work with 0 to count - 1, n at a time. After a failure it starts no more, waits for the rest, and throws. */
export async function inParallel(count: number, n: number, work: (i: number) => Promise<void>): Promise<void> {
	const errors: unknown[] = [];
	let next = 0;
	const worker = async (): Promise<void> => {
		while (next < count && errors.length === 0) {
			await work(next++).catch((e: unknown) => errors.push(e));
		}
	};
	await Promise.all(Array.from({ length: n }, worker));
	if (errors.length > 0) {
		throw errors[0];
	}
}
