import { create } from "@bufbuild/protobuf";
import { createClient } from "@connectrpc/connect";
import { type ReactElement, useState } from "react";
import { transport } from "../api/clients";
import { Told } from "../api/fault";
import { ControllersService } from "../gen/controllers_pb";
import { WorkSchema } from "../gen/manifest_pb";
import { ReleaseService } from "../gen/release_pb";
import { PackageService } from "../gen/update_pb";
import { useAct } from "../lib/act";
import { useJobText } from "../text/jobs";
import { Meter } from "../ui/Meter";
import { Fault, Field, Note } from "../ui/parts";
import type { Props } from "./fields";

const packages = createClient(PackageService, transport);
const part = 512 << 10;
const isPackage = (file: File): boolean => /\.(deb|rpm|tar\.gz|zip)$/i.test(file.name);
/** The programs that small packages leave out. They are uploaded, but the job does not name them. */
const isProgram = (file: File): boolean => /^warren-device.*\.zst$/.test(file.name);

/** Goes on where an earlier upload has stopped. */
async function upload(controller: string, sha256: string, content: Uint8Array, progress: (ratio: number) => void): Promise<void> {
	const size = BigInt(content.length);
	let { stored } = await packages.write({ controller, sha256, size });
	while (stored < size) {
		const offset = stored;
		progress(Number(offset) / content.length);
		({ stored } = await packages.write({ controller, sha256, size, offset, data: content.subarray(Number(offset), Number(offset) + part) }));
		if (stored <= offset) {
			throw new Told({ kind: "unavailable", message: "the controller did not keep what it was sent", hint: "", id: "unavailable/upload", said: { code: "controller-disk", args: [] } });
		}
	}
}

/** Uploads the packages of a version to every controller, of which one is enough, and puts their action into the form. */
export function ReleaseField({ form, set }: Props): ReactElement {
	const w = useJobText().release;
	const { busy, error, run } = useAct();
	const [ratio, setRatio] = useState(0);
	const [without, setWithout] = useState<string[]>([]);
	const [skipped, setSkipped] = useState<string[]>([]);
	const choose = async (chosen: File[]): Promise<void> => {
		const files = chosen.filter((file) => isPackage(file) || isProgram(file));
		set({ work: undefined });
		setSkipped(chosen.filter((file) => !files.includes(file)).map((file) => file.name));
		const { controllers } = await createClient(ControllersService, transport).list({});
		const sizes: Record<string, bigint> = {};
		const failures = new Map<string, unknown>();
		for (const [i, file] of files.entries()) {
			const content = new Uint8Array(await file.arrayBuffer());
			const sum = Array.from(new Uint8Array(await crypto.subtle.digest("SHA-256", content)), (b) => b.toString(16).padStart(2, "0")).join("");
			if (isPackage(file)) {
				sizes[sum] = BigInt(content.length);
			}
			for (const [k, c] of controllers.entries()) {
				if (!failures.has(c.name)) {
					await upload(c.id, sum, content, (done) => setRatio((i + (k + done) / controllers.length) / files.length)).catch((e: unknown) => failures.set(c.name, e));
				}
			}
			if (failures.size > 0 && failures.size === controllers.length) {
				throw [...failures.values()][0];
			}
		}
		setWithout([...failures.keys()]);
		set({ work: create(WorkSchema, { what: { case: "action", value: await createClient(ReleaseService, transport).describe({ packages: sizes }) } }) });
	};
	const version = form.work?.what.case === "action" ? form.work.what.value.args[0] : undefined;
	return (
		<>
			<Field label={w.files} note={w.filesNote}>
				{(id, noteId) => <input id={id} aria-describedby={noteId} type="file" multiple disabled={busy} onChange={(e) => void run(() => choose([...(e.target.files ?? [])]))} />}
			</Field>
			<div className="bar" role="status">
				{busy && <Meter ratio={ratio} tone="accent" />}
				{busy ? w.uploading : version !== undefined && w.ready(version)}
			</div>
			{skipped.length > 0 && <Note>{w.skipped(skipped.join(", "))}</Note>}
			{without.length > 0 && <Note tone="warn">{w.without(without.join(", "))}</Note>}
			{error !== null && <Fault error={error} />}
		</>
	);
}
