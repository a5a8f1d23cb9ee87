/** A line of arguments. Quotes group words, and a backslash is an ordinary character, as in Windows' paths. */

/** For the pattern of a field: every quote is closed. */
export const argumentsPattern = `([^"']|"[^"]*"|'[^']*')*`;

export function splitArguments(line: string): string[] {
	const words = line.match(/(?:[^\s"']+|"[^"]*"|'[^']*')+/g) ?? [];
	return words.map((word) => word.replace(/"([^"]*)"|'([^']*)'/g, "$1$2"));
}

/** The line that splitArguments turns into these arguments. */
export function joinArguments(args: string[]): string {
	return args.map((arg) => (/^[^\s"']+$/.test(arg) ? arg : `"${arg.replaceAll('"', `"'"'"`)}"`)).join(" ");
}
