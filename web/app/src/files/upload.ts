import { problemOf } from "../api/fault";
import { inParallel, limit } from "./limit";
import { join, resolve } from "./path";
import type { Connection, Remote } from "./remote";
import { codeOf } from "./socket";
import type { Source } from "./sources";
import { type Answer, Transfer } from "./transfer";

const partSize = 256 * 1024;
/** How many files are open, and how many parts unanswered, at a time. */
const ahead = 8;

/** Uploads into a folder. Trying again goes on with the files that are missing. */
export function upload(remote: Remote, folder: string, source: Source): void {
	const arrived = new Set<string>();
	if (source.names.length > 0) {
		Transfer.start({
			direction: "upload",
			remote,
			folder,
			names: source.names,
			filesOnly: source.filesOnly,
			queue: remote.uploading,
			work: (transfer, connection, signal) => new Attempt(transfer, connection, signal).run(source, arrived).finally(() => remote.reload()),
		});
	}
}

/** Whether an error concerns one file or folder, so that the others can still arrive. */
const isAboutOneEntry = (e: unknown): boolean =>
	e instanceof DOMException ? e.name !== "AbortError" : ["file-exists", "not-a-file", "file-denied", "file-missing", "file-failed"].includes(codeOf(e) ?? "");

class Attempt {
	private readonly sending = limit(ahead);
	private readonly asking = limit(1);
	/** An answer for all files is none for links. */
	private readonly answers: { file?: Answer; link?: Answer } = {};

	constructor(
		private readonly transfer: Transfer,
		private readonly connection: Connection,
		private readonly signal: AbortSignal,
	) {}

	async run(source: Source, arrived: Set<string>): Promise<void> {
		const { transfer, signal } = this;
		const into = resolve(transfer.job.folder, this.connection.home);
		const tree = await source.read(signal);
		const files = tree.files.filter(({ path }) => !arrived.has(path));
		transfer.size = files.reduce((sum, { file }) => sum + file.size, 0);
		const several = tree.files.length + tree.folders.length > 1;
		transfer.missing = several ? files.length : 0;

		const failedFolders: string[] = [];
		const isInFailedFolder = (path: string): boolean => failedFolders.some((folder) => path.startsWith(`${folder}/`));
		const leaveOut = (path: string, error: unknown): void => {
			if (!several || !isAboutOneEntry(error)) {
				throw error;
			}
			transfer.leftOut.push({ path, error });
		};
		for (const path of tree.folders) {
			if (!isInFailedFolder(path)) {
				await this.connection.socket.call("mkdir", { path: join(into, path), replace: true }, { signal }).catch((e: unknown) => {
					leaveOut(`${path}/`, e);
					failedFolders.push(path);
				});
			}
		}

		await inParallel(files.length, ahead, async (i) => {
			signal.throwIfAborted();
			const { path, file } = files[i] as (typeof files)[number];
			try {
				if (!isInFailedFolder(path)) {
					const temporary = await this.create(join(into, path), files.length > 1);
					if (temporary === undefined) {
						transfer.leftOut.push({ path });
					} else {
						await this.send(temporary, file);
						arrived.add(path);
					}
					transfer.missing = Math.max(0, transfer.missing - 1);
				}
			} catch (e) {
				leaveOut(path, e);
			}
			if (!arrived.has(path)) {
				transfer.size -= file.size;
			}
		});
	}

	/** Begins a file, unless a file or a link is there and shall stay. */
	private async create(path: string, several: boolean): Promise<string | undefined> {
		const { socket } = this.connection;
		let link: string | undefined;
		try {
			return await socket.call("create", { path, replace: false });
		} catch (e) {
			if (codeOf(e) !== "file-exists") {
				throw e;
			}
			link = problemOf(e).said?.args?.[1];
		}

		const kind = link === undefined ? "file" : "link";
		const { replace } = await this.asking(async () => {
			const earlier = this.answers[kind];
			return (this.answers[kind] = earlier?.all ? earlier : await this.transfer.ask({ path, link, several }));
		});
		return replace ? socket.call("create", { path, replace }) : undefined;
	}

	private async send(path: string, file: File): Promise<void> {
		const { transfer, signal } = this;
		const { socket } = this.connection;
		try {
			await inParallel(Math.ceil(file.size / partSize), ahead, (i) =>
				this.sending(async () => {
					const offset = i * partSize;
					const content = new Uint8Array(await file.slice(offset, offset + partSize).arrayBuffer());
					await socket.call("write", { path, offset }, { content, signal });
					transfer.sent += content.length;
				}),
			);
			signal.throwIfAborted();
			await socket.call("commit", { path, size: file.size });
		} catch (e) {
			await socket.call("abort", { path }).catch(() => transfer.job.remote.leftovers.push(path));
			throw e;
		}
	}
}
