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
			queue: remote.uploading,
			work: (transfer, connection, signal) => new Attempt(transfer, connection, signal).run(source, arrived).finally(() => remote.reload()),
		});
	}
}

class Attempt {
	private readonly sending = limit(ahead);
	private readonly asking = limit(1);
	private answer: Answer | undefined;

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
		for (const path of tree.folders) {
			await this.connection.socket.call("mkdir", { path: join(into, path), replace: true }, { signal });
		}
		await inParallel(files.length, ahead, async (i) => {
			signal.throwIfAborted();
			const { path, file } = files[i] as (typeof files)[number];
			const temporary = await this.create(join(into, path), files.length > 1);
			if (temporary === undefined) {
				transfer.skipped++;
				transfer.size -= file.size;
			} else {
				await this.send(temporary, file);
				arrived.add(path);
			}
		});
	}

	/** Begins a file, unless one is there and shall stay. */
	private async create(path: string, several: boolean): Promise<string | undefined> {
		const { socket } = this.connection;
		try {
			return await socket.call("create", { path, replace: this.answer?.all === true && this.answer.replace });
		} catch (e) {
			if (codeOf(e) !== "file-exists") {
				throw e;
			}
		}
		const { replace } = await this.asking(async () => {
			this.answer = this.answer?.all ? this.answer : await this.transfer.ask(path, several);
			return this.answer;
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
