import { useCallback, useMemo } from "react";
import { labelOf } from "./label";
import { createStore, useStore } from "./store";

const key = "warren.customer";
const chosen = createStore(globalThis.sessionStorage?.getItem(key) ?? "");

/** The code of the customer that the switch has chosen in this tab, or "" for all. */
export const useCustomer = (): string => useStore(chosen);

export function setCustomer(code: string): void {
	sessionStorage.setItem(key, code);
	chosen.set(code);
}

const codes = new Map<string, string>();

/** The code of the customer that a label stands for: "ACME" is "acme". The provider's own has "". */
export function customerCode(label: string): string {
	let code = codes.get(label);
	if (code === undefined) {
		code = labelOf(label);
		codes.set(label, code);
	}
	return code;
}

/** Whether what bears a label belongs to the customer with that code. Everything belongs to "", which is all. */
export const belongsTo = (code: string, label: string | undefined): boolean => code === "" || customerCode(label ?? "") === code;

/** One label for each customer among these labels, in the order of their codes. */
export function distinctCustomers(labels: string[]): string[] {
	const byCode = new Map(labels.filter((label) => label !== "").map((label) => [customerCode(label), label]));
	return [...byCode].sort(([a], [b]) => a.localeCompare(b)).map(([, label]) => label);
}

const namedCustomers = 2;

/** Names the first few customers that labels stand for, and counts the others. */
export function customerLine(labels: string[], nameOf: (label: string) => string): string {
	const customers = distinctCustomers(labels);
	const names = customers.slice(0, namedCustomers).map((label) => nameOf(label));
	const unnamed = customers.length - names.length;
	return (unnamed > 0 ? [...names, `+${unnamed}`] : names).join(", ");
}

/** Tells whether a label belongs to the chosen customer. The function changes only with the switch. */
export function useOfCustomer(): (label: string | undefined) => boolean {
	const code = useCustomer();
	return useCallback((label) => belongsTo(code, label), [code]);
}

/** The words of a SELECTOR for a customer; none for all. */
export const customerSelector = (code: string): string[] => (code === "" ? [] : [`customer:${code}`]);

export function useCustomerSelector(): string[] {
	const code = useCustomer();
	return useMemo(() => customerSelector(code), [code]);
}

/** A site's name beside its customer: "acme/Main Office" is "Main Office". */
export function shortSite(site: string, customer: string): string {
	const prefix = `${customerCode(customer)}/`;
	return prefix !== "/" && site.startsWith(prefix) ? site.slice(prefix.length) : site;
}
