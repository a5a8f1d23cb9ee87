import { encode } from "./path";

/** What to upload, by encoded relative paths. Each folder comes before its content. */
export interface Tree {
	folders: string[];
	files: { path: string; file: File }[];
}

/** What was dropped or picked. Folders are read when the upload begins. */
export interface Source {
	names: string[];
	/** A folder from the browser's picker, which reports only regular files. */
	filesOnly?: boolean;
	read(signal: AbortSignal): Promise<Tree>;
}

export function picked(list: Iterable<File>): Source {
	const files = [...list].map((file) => ({ path: encode(file.webkitRelativePath || file.name), file }));
	const folders = new Set(files.flatMap(({ path }) => [...path.matchAll(/\//g)].map((m) => path.slice(0, m.index))));
	const names = [...new Set(files.map(({ path }) => path.split("/")[0] ?? ""))];
	return { names, filesOnly: folders.size > 0, read: async () => ({ folders: [...folders], files }) };
}

/** Must be called during the drop event: the browser empties data afterwards. */
export function dropped(data: DataTransfer): Source {
	const roots = [...data.items].flatMap((item) => item.webkitGetAsEntry() ?? []);
	if (!roots.some((entry) => entry.isDirectory)) {
		return picked(data.files);
	}
	return {
		names: roots.map((entry) => encode(entry.name)),
		async read(signal) {
			const tree: Tree = { folders: [], files: [] };
			await collect(roots, "", tree, signal);
			return tree;
		},
	};
}

async function collect(entries: FileSystemEntry[], prefix: string, tree: Tree, signal: AbortSignal): Promise<void> {
	for (const entry of entries) {
		signal.throwIfAborted();
		const path = prefix + encode(entry.name);
		if (entry.isFile) {
			tree.files.push({ path, file: await new Promise((resolve, reject) => (entry as FileSystemFileEntry).file(resolve, reject)) });
			continue;
		}
		tree.folders.push(path);
		const reader = (entry as FileSystemDirectoryEntry).createReader();
		const next = (): Promise<FileSystemEntry[]> => new Promise((resolve, reject) => reader.readEntries(resolve, reject));
		for (let batch = await next(); batch.length > 0; batch = await next()) {
			await collect(batch, `${path}/`, tree, signal);
		}
	}
}
