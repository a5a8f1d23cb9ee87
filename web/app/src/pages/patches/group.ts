import type { Device } from "../../gen/local_pb";
import { customerCode } from "../../lib/customer";
import { fold } from "../../lib/filter";

/**
 * The selector that a list narrowed by a filter and a customer's code stands for, as the field for machines takes it.
 * It is empty where the filter is no tag and no customer, so that the person has to say which machines they mean.
 */
export function groupOf(filter: string, code: string, members: Pick<Device, "tags" | "customer">[], nameOf: (label: string) => string): string {
	const word = fold(filter.trim());
	if (word === "") {
		return code === "" ? "true" : `customer:${code}`;
	}
	// A signed scope has no "and", so a tag within a customer would reach other customers.
	if (code !== "") {
		return "";
	}
	if (members.some((d) => d.tags.includes(word))) {
		return `tag:${word}`;
	}

	const labels = [...new Set(members.map((d) => d.customer))].filter(Boolean);
	const named = labels.find((label) => customerCode(label) === word || fold(nameOf(label)) === word);
	return named === undefined ? "" : `customer:${customerCode(named)}`;
}
