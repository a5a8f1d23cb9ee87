// A guest's browser keeps the key with which it has spent its last link, so that it can return after a
// reload or in a new tab. A browser that blocks all storage throws, and its guest then needs a new link.

const lastLink = "warren.guest";

export function keptKey(words: string): string | undefined {
	try {
		const last = JSON.parse(localStorage.getItem(lastLink) ?? "{}") as { words?: string; key?: string };
		return sessionStorage.getItem(words) ?? (last.words === words ? last.key : undefined);
	} catch {
		return undefined;
	}
}

export function keepKey(words: string, key: string): void {
	try {
		sessionStorage.setItem(words, key); // this tab may outlast another one's link
		localStorage.setItem(lastLink, JSON.stringify({ words, key }));
	} catch (error) {
		console.warn(error);
	}
}
