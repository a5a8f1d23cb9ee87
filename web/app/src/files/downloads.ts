import { encode, join } from "./path";
import type { Connection } from "./remote";

/** The download folder that the text of a user-dirs.dirs names, such as "Téléchargements", or else Downloads. */
export function downloadsIn(userDirs: string, home: string): string {
	const [, inHome, path] = /^XDG_DOWNLOAD_DIR="(\$HOME)?\/([^"]+)"/m.exec(userDirs) ?? [];
	if (path === undefined) {
		return join(home, "Downloads");
	}
	return join(inHome === undefined ? "/" : home, encode(path.replace(/\\(.)/g, "$1")));
}

/** Finds the user's download folder, and creates it if it is missing. */
export async function makeDownloads({ socket, home }: Connection): Promise<string> {
	const file = await socket.call("load", { path: join(home, ".config/user-dirs.dirs") }).catch(() => undefined);
	const bytes = Uint8Array.from(atob(file?.content ?? ""), (c) => c.charCodeAt(0));
	const folder = downloadsIn(new TextDecoder().decode(bytes), home);

	await socket.call("list", { path: folder }).catch(() => socket.call("mkdir", { path: folder, replace: true }));
	return folder;
}
