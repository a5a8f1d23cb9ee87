import { type CallOptions, createClient } from "@connectrpc/connect";
import { useQuery } from "@tanstack/react-query";
import { type GetRowResponse, type ListRowsResponse, RegisterService, type Row, type SetRowResponse, type TablesResponse } from "../gen/register_pb";
import { useCustomer } from "../lib/customer";
import { href } from "../lib/router";
import { transport } from "./clients";
import { problemOf } from "./fault";
import { type Polled, refresh, usePolled } from "./polled";
import { useWhoami } from "./queries";

export const register = createClient(RegisterService, transport);

export const rowHref = (row: { table: string; id: string }): string => href("register", row.table, row.id);

/** How requests name the owner of a row: the provider's code is empty, which they take for any customer. */
export const ownerWord = (code: string): string => code || "-";

const refusesRegister = (error: unknown): boolean => problemOf(error).id.includes("/no-register");

/** Whether the policy lets this person read the register; undefined until that is known. It is asked again when the policy changes. */
export function useReadsRegister(enabled = true): boolean | undefined {
	const who = useWhoami().data;
	const asked = useQuery({
		queryKey: ["policy", "register"],
		enabled: enabled && Boolean(who?.technician) && !who?.admin,
		queryFn: ({ signal }) => register.tables({}, { signal }).then(() => true, (error) => !refusesRegister(error)),
	});
	return who === undefined ? undefined : who.technician !== "" && (who.admin || asked.data);
}

interface Options {
	enabled?: boolean;
	/** The answer to the previous key stays until the new one is there. */
	keep?: boolean;
	every?: number;
}

/** Asks any service of the register, unless the person may not read it. An answer that is refused now is not kept. */
export function useRegister<T>(key: unknown[], ask: (call: CallOptions) => Promise<T>, { enabled = true, keep, every = 15_000 }: Options = {}): Polled<T> {
	const answer = usePolled(["register", ...key], ask, { every, keep, enabled: useReadsRegister(enabled) === true && enabled });
	return answer.error !== undefined && ["denied", "not found"].includes(problemOf(answer.error).kind) ? { ...answer, data: undefined } : answer;
}

/** Asks anew for all that useRegister has asked. */
export const refreshRegister = (): Promise<void> => refresh("register");

/** The tables, with the counts of the customer that the switch has chosen. */
export function useTables(): Polled<TablesResponse> {
	const customer = useCustomer();
	return useRegister(["tables", customer], (call) => register.tables({ customer }, call), { keep: true });
}

/** Whether the person may write a customer's rows ("" is the provider) or, without a code, any that the switch shows. */
export function useMayWrite(code?: string): boolean {
	const chosen = useCustomer();
	const writable = useTables().data?.writable ?? [];
	return code === undefined && chosen === "" ? writable.length > 0 : writable.includes(code ?? chosen);
}

/** Whose a new row is at first: the chosen customer's, the provider's, or that of the only one whose rows the person may write. */
export const firstWritable = (writable: readonly string[], chosen: string): string | undefined =>
	writable.includes(chosen) ? chosen : writable.length > 1 ? undefined : (writable[0] ?? "");

export interface RowQuery {
	table?: string;
	/** The default is the switch's. */
	customer?: string;
	search?: string;
	where?: Record<string, string>;
	sort?: string;
	descending?: boolean;
	offset?: number;
	limit?: number;
}

export function useRows(query: RowQuery, options?: Options): Polled<ListRowsResponse> {
	const request = { customer: useCustomer(), ...query };
	return useRegister(["rows", request], (call) => register.list(request, call), options);
}

export const useRow = (table: string, id: string): Polled<GetRowResponse> =>
	useRegister(["row", table, id], (call) => register.get({ name: { table, row: id } }, call), { enabled: id !== "" });

/** Changes fields of a row as the person saw it. Values are in the stored form. Nothing was written where the answer has conflicts. */
export async function setFields(row: Pick<Row, "table" | "id" | "revision">, values: Record<string, string>): Promise<SetRowResponse> {
	const answer = await register.set({ name: { table: row.table, row: row.id }, values, revision: row.revision, extra: true });
	await refreshRegister();
	return answer;
}

/** Adds a row for a customer ("" is the provider). */
export async function addRow(table: string, customer: string, values: Record<string, string>): Promise<SetRowResponse> {
	const answer = await register.set({ name: { table, customer: ownerWord(customer) }, values, extra: true });
	await refreshRegister();
	return answer;
}

/** Takes back a change by its ID, or the newest change of a row by the row's. It gives what had to stay, in English. */
export async function undoChange(id: string): Promise<string[]> {
	const { kept } = await register.undo({ name: { row: id } });
	await refreshRegister();
	return kept;
}
