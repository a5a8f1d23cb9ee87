import type { Text } from ".";

/** A right as the pages call it: the policy's verb, and how it may be used. */
export function verbWord(verb: string, t: Text): string {
	if (verb.startsWith("forward ")) {
		return `forward (${verb.split(" ").slice(1).join(", ")})`;
	}
	const [, name = verb, how = ""] = /^(shell|view|control|clipboard) (.+)$/.exec(verb) ?? [];
	const word = (t.access.how as Record<string, string>)[how];
	return word === undefined ? verb : `${name === "clipboard" ? t.access.clipboard : name} ${word}`;
}

/** Windows' service accounts, which "*" does not cover: see mesh/identity/osuser. */
const serviceAccounts = ["NT AUTHORITY\\LocalService", "NT AUTHORITY\\NetworkService"];

/** As whom a right may be used: "*" is anybody but root and the service accounts, who have to be named. */
export function userWords(users: readonly string[], except: readonly string[], t: Text): string {
	if (!users.includes("*")) {
		return users.join(", ");
	}
	// They come first, where nobody takes them for exceptions.
	const named = users.filter((u) => serviceAccounts.includes(u));
	return users.includes("root")
		? [...named, t.access.anyUserAndRoot, ...(except.length > 0 ? [`${t.access.except} ${except.join(", ")}`] : [])].join(", ")
		: [...named, t.access.anyUser, ...except].join(", ");
}

/** A right for who has not read the policy: "watch by consent". */
export function rightWord(verb: string, t: Text): string {
	const [name = verb, ...how] = verb.split(" ");
	return [t.sessions.verbs[name] ?? name, (t.access.how as Record<string, string>)[how.join(" ")] ?? how.join(" ")].join(" ").trim();
}
