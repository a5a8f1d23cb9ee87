import { bytes } from "./time";

export type Unit = "ratio" | "bytes" | "rate" | "number" | "celsius";

/** A reading with its unit; a dash where there is none. decimal is how the language writes the point. */
export function figure(value: number | bigint | null | undefined, unit: Unit, decimal: string): string {
	const n = Number(value ?? Number.NaN);
	if (!Number.isFinite(n)) {
		return "–";
	}
	const rounded = (x: number, digits: number): string => String(Number(x.toFixed(digits))).replace(".", decimal);
	switch (unit) {
		case "ratio":
			return `${rounded(n * 100, n < 0.1 ? 1 : 0)}\u00a0%`;
		case "bytes":
			return bytes(Math.round(n), decimal);
		case "rate":
			return `${bytes(Math.round(n), decimal)}/s`;
		case "celsius":
			return `${rounded(n, 0)}\u00a0°C`;
		case "number":
			return rounded(n, n < 10 ? 2 : n < 100 ? 1 : 0);
	}
}
