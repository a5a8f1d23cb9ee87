/** The month in progress and the 13 that controllers keep, newest first, as "2026-11" with their names. */
export function months(now: Date, language: string): [month: string, name: string][] {
	return Array.from({ length: 14 }, (_, back) => {
		const first = new Date(now.getFullYear(), now.getMonth() - back, 1);
		return [`${first.getFullYear()}-${String(first.getMonth() + 1).padStart(2, "0")}`, first.toLocaleDateString(language, { month: "long", year: "numeric" })];
	});
}
