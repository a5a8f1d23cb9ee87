/** The command that shows a file. */
export function showing(file: string): string {
	return `cat ${/^[\w./-]+$/.test(file) ? file : `'${file.replaceAll("'", `'\\''`)}'`}`;
}
