import { createStore, type Store } from "./store";

/** What is being written, by its subject. It outlives its page, and a reload of the tab. */
export function createDrafts<T>(key: string, isDraft: (stored: Partial<T> | null) => boolean): [Store<ReadonlyMap<string, T>>, (subject: string, draft: T | undefined) => void] {
	const kept = (): Map<string, T> => {
		try {
			return new Map((JSON.parse(sessionStorage.getItem(key) ?? "[]") as [string, T][]).filter(([, draft]) => isDraft(draft)));
		} catch {
			return new Map();
		}
	};
	const drafts = createStore<ReadonlyMap<string, T>>(kept());
	const setDraft = (subject: string, draft: T | undefined): void => {
		const next = new Map(drafts.get());
		if (draft === undefined) {
			next.delete(subject);
		} else {
			next.set(subject, draft);
		}
		drafts.set(next);
		try {
			sessionStorage.setItem(key, JSON.stringify([...next]));
		} catch {
			// Without room it lasts until a reload.
		}
	};
	return [drafts, setDraft];
}
