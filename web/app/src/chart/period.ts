const minute = 60_000;
const hour = 60 * minute;
const day = 24 * hour;

export const lengths = { hour, hours: 6 * hour, day, week: 7 * day, month: 30 * day };
export const shortest = 5 * minute;

/** The time that charts show, in milliseconds. An end of 0 follows the controller's clock. */
export interface Period {
	length: number;
	end: number;
}

/** The shortest of the usual periods that has room for what a machine sent before it went silent so long ago. */
export function covering(silence: number): Period {
	return { length: Object.values(lengths).find((length) => length > silence * 1.5) ?? lengths.month, end: 0 };
}

/** From one time to another, within what charts can show. One that reaches the present follows it. */
export function between(from: number, to: number, now: number): Period {
	const length = Math.round(Math.min(Math.max(to - from, shortest), lengths.month));
	const end = Math.round((from + to + length) / 2);
	return { length, end: end >= now - length / 100 ? 0 : end };
}

/** Longer or shorter by a factor: around its middle, or up to the present if it follows that. */
export function scaled(p: Period, factor: number, now: number): Period {
	const middle = p.end === 0 ? now : p.end - p.length / 2;
	const half = (p.length * factor) / 2;
	return between(middle - half, middle + half, now);
}

/** Later by a share of its length; earlier by a negative one. */
export function shifted(p: Period, share: number, now: number): Period {
	const end = (p.end || now) + p.length * share;
	return between(end - p.length, end, now);
}

/** Whether a point stands for several readings, of which it shows the highest. */
export const showsPeaks = (p: Period): boolean => p.length > lengths.hours;
