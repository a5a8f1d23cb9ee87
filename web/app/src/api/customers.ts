import { createClient } from "@connectrpc/connect";
import { useCallback, useMemo } from "react";
import { type Customer, CustomerService, type GetCustomerResponse, type ListCustomersResponse } from "../gen/customers_pb";
import { customerCode, customerLine } from "../lib/customer";
import { transport } from "./clients";
import { type Polled, refresh, usePolled } from "./polled";
import { useWhoami } from "./queries";

export const customerClient = createClient(CustomerService, transport);

/** The customers that the technician may see. Until data.boundaries is set, they are the labels that machines bear. */
export const useCustomers = (): Polled<ListCustomersResponse> =>
	usePolled(["customers", "list"], (call) => customerClient.list({}, call), { every: 15_000, enabled: Boolean(useWhoami().data?.technician) });

/** A customer's sites and who may work there. It is not asked for the empty code. */
export const useCustomerDetails = (code: string): Polled<GetCustomerResponse> =>
	usePolled(["customers", "one", code], (call) => customerClient.get({ customer: code }, call), { every: 5000, enabled: code !== "" });

export const refreshCustomers = (): Promise<void> => refresh("customers");

export const customerName = (c: Customer): string => c.profile?.name || c.code;

/** Gives the name of the customer that a label or a code stands for; the label itself where no name is known. */
export function useCustomerNames(): (label: string) => string {
	const customers = useCustomers().data?.customers;
	return useMemo(() => {
		const names = new Map(customers?.map((c) => [c.code, customerName(c)]));
		return (label) => {
			const code = customerCode(label);
			const name = names.get(code);
			return name === undefined || name === code ? label : name;
		};
	}, [customers]);
}

/** Gives a line with the names of the customers that labels stand for, such as "Acme, Globex, +3". */
export function useCustomerLine(): (labels: string[]) => string {
	const nameOf = useCustomerNames();
	return useCallback((labels) => customerLine(labels, nameOf), [nameOf]);
}
