import { api } from "../../../api/clients";
import { type Polled, usePolled } from "../../../api/polled";
import { expressionsOf, Readings } from "./readings";

/** A device, and the time of the readings to show: 0 for the present, or when it answered last. */
export interface Moment {
	device: string;
	at: bigint;
}

export const useReadings = <Metric extends string>(metrics: Record<Metric, string>, { device, at }: Moment, every: number): Polled<Readings<Metric>> =>
	usePolled(
		["readings", device, Object.keys(metrics), String(at)],
		async (call) => new Readings(metrics, await api.query.query({ expressions: expressionsOf(metrics, device), end: at, limit: 10_000 }, call)),
		{ every, keep: true },
	);

/** The share of the polls that were answered within a day, and within 30. */
export const useAvailability = (device: string): (number | undefined)[] =>
	usePolled(
		["availability", device],
		async (call) => {
			const over = (f: string, period: string): string => `sum(${f}_over_time(warren_agentless_up{node="${device}"}[${period}]))`;
			const { results } = await api.query.query({ expressions: ["1d", "30d"].map((p) => `${over("sum", p)} / ${over("count", p)}`) }, call);
			return results.map((r) => r.series[0]?.values[0]);
		},
		{ every: ([day]) => (day === undefined ? 5000 : 60_000) },
	).data ?? [];
