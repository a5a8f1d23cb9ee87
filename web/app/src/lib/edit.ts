import type { Device } from "../gen/local_pb";

/** What a form for devices holds; a field in which they differ is undefined until somebody writes there. */
export interface Fields {
	name?: string | undefined;
	/** All tags, of one device. */
	tags?: string | undefined;
	/** Tags that several are given, and that are taken from them. */
	add?: string | undefined;
	remove?: string | undefined;
	site?: string | undefined;
	customer?: string | undefined;
	owner?: string | undefined;
}

const same = (values: string[]): string | undefined => (new Set(values).size === 1 ? values[0] : undefined);

export function fieldsOf(devices: readonly Device[]): Fields {
	const [one] = devices;
	return {
		...(devices.length === 1 && one !== undefined ? { name: one.name, tags: one.tags.join(" ") } : { add: "", remove: "" }),
		site: same(devices.map((d) => d.site)),
		customer: same(devices.map((d) => d.customer)),
		owner: same(devices.map((d) => d.owner)),
	};
}

/** What was typed with spaces or commas between. */
export const words = (text: string | undefined): string[] => [...new Set((text ?? "").split(/[\s,]+/).filter(Boolean))];

/** What is asked of the node: only what somebody changed; undefined where that is nothing. */
export function editOf(devices: readonly Device[], before: Fields, now: Fields) {
	const [had, has] = [words(before.tags), words(now.tags)];
	const single = devices.length === 1;
	const addTags = single ? has.filter((t) => !had.includes(t)) : words(now.add);
	const removeTags = single ? had.filter((t) => !has.includes(t)) : words(now.remove);
	const changed = (["name", "site", "customer", "owner"] as const).filter((k) => now[k] !== undefined && now[k]?.trim() !== before[k]);
	if (addTags.length + removeTags.length + changed.length === 0) {
		return undefined;
	}
	return {
		devices: devices.map((d) => d.id),
		addTags,
		removeTags,
		...Object.fromEntries(changed.map((k) => [k, now[k]?.trim()])),
	} as { devices: string[]; addTags: string[]; removeTags: string[]; name?: string; site?: string; customer?: string; owner?: string };
}
