// A guest's tab keeps the key with which it has spent a link, so that it can return after a reload.
// A browser that blocks all storage throws, and its guest then needs a new link.

export function keptKey(words: string): string | undefined {
	try {
		return sessionStorage.getItem(words) ?? undefined;
	} catch {
		return undefined;
	}
}

export function keepKey(words: string, key: string): void {
	try {
		sessionStorage.setItem(words, key);
	} catch (error) {
		console.warn(error);
	}
}
