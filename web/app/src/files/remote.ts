import { cache } from "../api/queries";
import { href } from "../lib/router";
import { createStore } from "../lib/store";
import { limit } from "./limit";
import { FileSocket, type Opened } from "./socket";

export interface Connection extends Opened {
	socket: FileSocket;
}

/**
 * A device's files as one OS user. The panel and the transfers share one
 * session, which ends when the last of them lets go.
 */
export class Remote {
	/** opened stays after an error, so that what is being edited does too. */
	readonly state = createStore<{ opened?: Opened; error?: unknown }>({});
	/** Uploads take turns. */
	readonly uploading = limit(1);
	/** Unfinished uploads that a lost connection left on the device. */
	readonly leftovers: string[] = [];
	private socket: FileSocket | undefined;
	private connection: Promise<Connection> | undefined;
	private holders = 0;

	constructor(
		readonly device: string,
		readonly user: string,
	) {}

	/** Keeps the session until the result is called. */
	hold(): () => void {
		this.holders++;
		return () => {
			if (--this.holders === 0) {
				this.socket?.close();
				this.socket = this.connection = undefined;
				this.state.set({});
			}
		};
	}

	/** The session, opened if there is none. Only for those who hold it. */
	connect(): Promise<Connection> {
		this.connection ??= new Promise((resolve, reject) => {
			this.state.set({ opened: this.state.get().opened });
			const socket = new FileSocket(
				{ device: this.device, user: this.user },
				(opened) => {
					this.state.set({ opened });
					resolve({ ...opened, socket });
					void Promise.allSettled(this.leftovers.splice(0).map((path) => socket.call("remove", { paths: [path] }))).then((all) => all.length > 0 && this.reload());
				},
				(error) => {
					if (this.socket === socket) {
						this.socket = this.connection = undefined;
						this.state.set({ ...this.state.get(), error });
					}
					reject(error);
				},
			);
			this.socket = socket;
		});
		return this.connection;
	}

	readonly call: FileSocket["call"] = async (op, args, options) => (await this.connect()).socket.call(op, args, options);

	/** Lists the folder that is shown again, unless that would reopen a session that has ended. */
	reload(): void {
		if (this.state.get().error === undefined) {
			void cache.invalidateQueries({ queryKey: ["files", this.device] });
		}
	}
}

const remotes = new Map<string, Remote>();

/** An empty user is the technician's own name. */
export function remoteOf(device: string, user: string): Remote {
	const key = `${device}/${user}`;
	const remote = remotes.get(key) ?? new Remote(device, user);
	remotes.set(key, remote);
	return remote;
}

export function folderHref({ device, user }: { device: string; user: string }, path: string): string {
	return `${href("devices", device, "files")}?${new URLSearchParams(user === "" ? { path } : { user, path })}`;
}
