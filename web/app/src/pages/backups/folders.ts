import { ancestors } from "../../files/path";

/** The deepest folder of a backup that has all of a plan's paths below it. In a backup, C:\Users is /C/Users. */
export function topFolder(paths: string[]): string {
	const above = paths.map((p) => ancestors(/^[a-z]:/i.test(p) ? `${p.charAt(0).toUpperCase()}/${p.slice(2).replaceAll("\\", "/")}` : p).slice(0, -1));
	return above[0]?.findLast((folder) => above.every((list) => list.includes(folder))) ?? "/";
}

export const isBelow = (path: string, folder: string): boolean => path.startsWith(`${folder}/`);

/** Adds a path to a selection, or takes it out. A folder stands for all that is in it. */
export const toggled = (chosen: string[], path: string): string[] =>
	chosen.includes(path) ? chosen.filter((p) => p !== path) : [...chosen.filter((p) => !isBelow(p, path)), path];
