import { createClient } from "@connectrpc/connect";
import type { Spec } from "../gen/job_pb";
import { type LibraryScript, type ListScriptsResponse, type PreparedScript, ScriptService } from "../gen/script_pb";
import { transport } from "./clients";
import { type Polled, usePolled } from "./polled";

export const scripts = createClient(ScriptService, transport);

export const useScripts = (): Polled<ListScriptsResponse> =>
	usePolled(["scripts", "list"], (call) => scripts.list({}, call), { every: (list) => (list.warning ? 5000 : 30_000) });

/** Has the node check the parameters of spec against a version, and puts that version's work and user into spec. */
export async function prepare({ name, version }: LibraryScript, spec: Spec): Promise<PreparedScript> {
	const args = spec.work?.what.case === "script" ? spec.work.what.value.args : [];
	const prepared = await scripts.prepare({ script: { name, version }, args, parameters: spec.work?.parameters, secrets: spec.work?.secrets });
	spec.work = prepared.work;
	spec.user ||= prepared.script?.user ?? "";
	return prepared;
}

/** The text of a version, which lists leave out. */
export const useScriptText = (script: LibraryScript | undefined): Polled<string> =>
	usePolled(["scripts", "text", script?.name, String(script?.version)], async (call) => (await scripts.get({ name: script?.name, version: script?.version }, call)).text, {
		every: 3_600_000,
		enabled: script !== undefined,
	});
