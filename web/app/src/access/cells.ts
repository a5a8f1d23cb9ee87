import type { GrantLine, MatrixCell, MatrixResponse } from "../gen/meaning_pb";

export type Cell = Pick<MatrixCell, "level" | "until" | "recorded" | "others" | "register" | "registerUntil">;

const empty: Cell = { level: 0, until: 0n, recorded: false, others: [], register: 0, registerUntil: 0n };

/** Finds what a technician may do at a customer, or with "" on all machines. */
export function cellsOf(matrix: MatrixResponse): (technician: string, customer: string) => Cell {
	const cells = new Map<string, Cell>(matrix.cells.map((c) => [`${c.technician} ${c.customer}`, c]));
	return (technician, customer) => cells.get(`${technician} ${customer}`) ?? empty;
}

/** The places of the other grants that reach a customer: the cell's own, and those on all machines. */
export function othersOf(matrix: MatrixResponse, cell: Cell, everywhere: Cell): number[] {
	return [...new Set([...cell.others, ...everywhere.others.filter((i) => matrix.grants[i]?.everywhere)])];
}

/** The level that a technician has on all machines beside the one of a cell. */
export function inheritedLevel(matrix: MatrixResponse, cell: Cell, everywhere: Cell): number {
	const levels = everywhere.others.map((i) => (matrix.grants[i]?.everywhere ? matrix.grants[i].level : 0));
	return Math.max(cell === everywhere ? 0 : everywhere.level, ...levels);
}

/** A time as a datetime-local field holds it; 0 is the empty field. */
export function fieldOf(ms: bigint): string {
	const at = Number(ms);
	return at === 0 ? "" : new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

export const timeOf = (field: string): bigint => (field === "" ? 0n : BigInt(new Date(field).getTime()));

/** How many verbs a policy has. */
const allVerbs = 7;

export const hasEveryVerb = (grants: GrantLine[]): boolean => new Set(grants.flatMap((g) => g.verbs)).size === allVerbs;

/** What some grants give together, in the policy's words. */
export function givenBy(grants: GrantLine[], everyVerb: string): string {
	const verbs = new Set(grants.flatMap((g) => g.verbs));
	const register = ["write", "read"].find((access) => grants.some((g) => g.register === access));
	return [...(hasEveryVerb(grants) ? [everyVerb] : verbs), ...(register ? [`register:${register}`] : [])].join(", ");
}
