import type { ReactElement } from "react";
import { useCustomerNames } from "../api/customers";
import { customerCode } from "../lib/customer";
import { outside } from "../lib/outside";
import { href } from "../lib/router";
import { Name } from "./parts";

/** The name of the customer that a label stands for, leading to their page. */
export function CustomerLink({ label }: { label: string }): ReactElement | null {
	const name = useCustomerNames()(label);
	if (outside) {
		return <Name>{name}</Name>;
	}
	return label === "" ? null : (
		<a href={href("customers", customerCode(label))}>
			<Name>{name}</Name>
		</a>
	);
}
