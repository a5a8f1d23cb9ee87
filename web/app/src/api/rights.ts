import { useMemo } from "react";
import type { MineResponse, Owners } from "../gen/meaning_pb";
import { customerCode } from "../lib/customer";
import { useMine } from "./queries";

/** What a grant of "monitor" leaves to a technician. Each function takes a customer's label; without one, any customer will do. */
export interface Rights {
	/** They do more there than watch, and so may make invites, scripts, searches and maintenance windows. */
	works: (label?: string) => boolean;
	/** They may write tickets there, and acknowledge and silence alerts. */
	writes: (label?: string) => boolean;
}

const has = (owners: Owners | undefined, label: string | undefined): boolean =>
	owners !== undefined && (owners.all || (label === undefined ? owners.codes.length > 0 : owners.codes.includes(customerCode(label))));

/** The twin of Go's policy.MonitorRights. Nothing is offered until the rights are known. */
export function rightsOf(mine: MineResponse | undefined): Rights {
	const works = (label?: string): boolean => mine !== undefined && !mine.observer && (label === undefined || !has(mine.reads, label) || has(mine.works, label));
	return { works, writes: (label) => works(label) || has(mine?.writes, label) };
}

export function useRights(): Rights {
	const mine = useMine().data;
	return useMemo(() => rightsOf(mine), [mine]);
}
