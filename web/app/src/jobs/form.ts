import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type Spec, SpecSchema } from "../gen/job_pb";
import type { Script, Work, WorkSchema } from "../gen/manifest_pb";
import type { LibraryScript } from "../gen/script_pb";
import { splitArguments } from "../scripts/arguments";

export type Kind = "command" | "script" | "service" | "process" | "reboot" | "shutdown" | "on" | "patch" | "posture" | "set" | "area" | "update" | "forget" | "resize" | "tag" | "install" | "uninstall" | "warren" | "kept";

/** An environment variable of a script. */
export interface Variable {
	name: string;
	value: string;
	secret: boolean;
}

/** What comes before a typed command line. */
export const shells = { sh: ["sh", "-c"], powershell: ["powershell", "-NoProfile", "-NonInteractive", "-Command"], cmd: ["cmd", "/c"] };
export type Shell = keyof typeof shells;

export const blank = {
	kind: "command" as Kind,
	command: "",
	shell: "sh" as Shell,
	script: "",
	variables: [] as Variable[],
	/** A script's arguments as they are typed, and before them those for its param() block, by parameter. */
	args: "",
	named: {} as Record<string, string[]>,
	/** In place of a typed script: a version from the library, and the values of the parameters that it declares. */
	library: undefined as LibraryScript | undefined,
	values: {} as Record<string, string>,
	/** Of a job that is changed: its script as it was signed. */
	origin: undefined as Script | undefined,
	/** Work that has no fields: an update of warren, or what is kept of a job that is changed. */
	work: undefined as Work | undefined,
	downgrade: false,
	user: "",
	/** Services, packages or checks; or one process. Software has one on each line, since names on Windows have spaces. */
	names: "",
	/** Of MSIs: NAME=VALUE on each line. */
	properties: "",
	serviceVerb: "restart",
	signal: "TERM",
	delayMinutes: "",
	message: "",
	/** Of a shutdown: cuts a server's power. */
	force: false,
	securityOnly: false,
	removeOldKernels: true,
	/** Of patches: winget and Chocolatey update their programs too. */
	programs: false,
	hold: "",
	reboot: false,
	/** A sensor's settings, or a virtual machine's tags. */
	pairs: [{ name: "", value: "" }],
	/** The settings are sent whenever a sensor drifts, and not now. */
	onDrift: false,
	area: "",
	version: "",
	url: "",
	size: "",
	cpus: "",
	memoryGiB: "",
	/** A resize may stop the machine. */
	stop: false,
	/** Tags to remove, one on each line. */
	remove: "",

	when: "now" as "now" | "later" | "repeat" | "check" | "alert",
	at: "",
	every: "0 3 * * *",
	window: "",
	zone: "",
	whenOnline: false,
	continuous: false,
	checkSeconds: "300",
	/** The rule that starts a remediation, at most limit times in a period. */
	alert: "",
	limit: "1",
	periodSeconds: "3600",

	canary: "",
	rings: "",
	pauseMinutes: "",
	parallel: "",
	stopAt: "",
	infrastructureLast: false,
	timeoutMinutes: "",
	retry: { retries: 0, retrySeconds: 0 },
	name: "",
	reason: "",
};

/** A job as it is typed. */
export type Form = typeof blank;

/** For the pattern of a field: "5" or "10%". */
export const amountPattern = String.raw`\s*[1-9]\d{0,4}\s*%?\s*`;

const wordsOf = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);
const linesOf = (text: string): string[] => text.split("\n").map((line) => line.trim()).filter(Boolean);
const seconds = (minutes: string): number => Math.round(Number(minutes) * 60);
const present = (options: Record<string, string | false>): Record<string, string> =>
	Object.fromEntries(Object.entries(options).flatMap(([key, value]) => (value ? [[key, value]] : [])));

function amountOf(text: string): { count: number } | { percent: number } | undefined {
	const n = Number.parseInt(text);
	return Number.isNaN(n) ? undefined : text.includes("%") ? { percent: n } : { count: n };
}

/** A typed script goes by its first line, which is usually a comment. */
function scriptName(script: string): string {
	const first = script.split("\n").find((line) => !line.startsWith("#!") && /\w/.test(line)) ?? "";
	return [...first.replace(/^[\s#]+/, "")].slice(0, 60).join("").trim();
}

function whatOf(f: Form): MessageInitShape<typeof WorkSchema>["what"] {
	const action = (name: string, args: string[], options = {}) => ({ case: "action" as const, value: { name, args, options: present(options) } });
	const pairs = f.pairs.filter((p) => p.name.trim() !== "").map((p) => `${p.name.trim()}=${p.value.trim()}`);
	switch (f.kind) {
		case "command":
			return { case: "command", value: { argv: [...shells[f.shell], f.command.trim()] } };
		case "script": {
			const name = f.origin && new TextDecoder().decode(f.origin.text) === f.script ? f.origin.name : scriptName(f.script);
			return { case: "script", value: { args: [...Object.values(f.named).flat(), ...splitArguments(f.args)], customer: f.origin?.customer ?? "", name, text: new TextEncoder().encode(f.script) } };
		}
		case "install":
			return action("software.install", linesOf(f.names), Object.fromEntries(linesOf(f.properties).map((line) => line.split(/=(.*)/, 2))));
		case "uninstall":
			return action("software.remove", linesOf(f.names));
		case "warren": {
			const release = f.work?.what.case === "action" ? f.work.what.value : undefined;
			return action("warren.update", release?.args ?? [], { ...release?.options, downgrade: f.downgrade && "true" });
		}
		case "kept":
			return f.work?.what;
		case "service":
			return action(`service.${f.serviceVerb}`, wordsOf(f.names));
		case "process":
			return action("process.kill", [f.names], { signal: f.signal });
		case "reboot":
		case "shutdown":
			return action(`power.${f.kind}`, [], { delay: f.delayMinutes !== "" && String(seconds(f.delayMinutes)), message: f.message.trim(), force: f.force && "true" });
		case "on":
			return action("power.on", []);
		case "patch":
			return action("patch.apply", wordsOf(f.names), {
				security: f.securityOnly && "true",
				"remove-old-kernels": f.removeOldKernels && "true",
				programs: f.programs && "true",
				hold: wordsOf(f.hold).join(),
				reboot: f.reboot ? "auto" : "never",
			});
		case "posture":
			return action("posture.fix", wordsOf(f.names));
		case "set":
			return action("sensor.set", pairs);
		case "area":
			return action("sensor.set", [`area=${f.area.trim()}`]);
		case "update":
			return action("sensor.update", [f.version.trim()], { url: f.url.trim() });
		case "forget":
			return action("sensor.forget", []);
		case "resize":
			return action("vm.resize", [], { size: f.size.trim(), cpus: f.cpus, memory: f.memoryGiB !== "" && String(Math.round(Number(f.memoryGiB) * 1024)), stop: f.stop && "true", force: f.force && "true" });
		case "tag":
			return action("vm.tag", pairs.map((pair) => pair.replace(/^([^=]*)=$/, "$1")), { remove: linesOf(f.remove).join("\n") });
	}
}

export const isAction = (kind: Kind): boolean => kind !== "command" && kind !== "script" && kind !== "kept";

/** Checks and remediations start on each machine by themselves. */
export const isWatching = (f: Form): boolean => f.when === "check" || f.when === "alert";

/** Whether controllers have to hold the job. Any other goes straight to the machines. */
export const isHeld = (f: Form): boolean => f.when !== "now" || f.whenOnline || f.continuous || f.onDrift || f.kind === "warren";

/** A declared parameter that is left empty gets its default. */
function variablesOf({ library, values, variables }: Form): Variable[] {
	if (!library?.declared) {
		return variables.filter((v) => v.name.trim() !== "");
	}
	const given = new Map(Object.entries(values));
	return library.parameters.map(({ name, secret }) => ({ name, secret, value: given.get(name) ?? "" })).filter((v) => v.value !== "");
}

/** Fields that the form does not show for its kind and its time are left out. The node has the text of a library's script. */
export function specOf(f: Form, selector: string[]): Spec {
	const variables = f.kind === "script" || f.kind === "kept" ? variablesOf(f) : [];
	const values = (secret: boolean) => Object.fromEntries(variables.filter((v) => v.secret === secret).map((v) => [v.name.trim(), v.value]));
	const secrets = values(true);
	const staged = !isWatching(f) && (f.infrastructureLast || [f.canary, f.rings, f.parallel, f.stopAt].some((text) => text.trim() !== ""));
	const trigger = f.when === "alert" ? { alert: f.alert, limit: Number(f.limit), periodSeconds: Number(f.periodSeconds) } : undefined;
	const timed = f.when !== "now" && !(isWatching(f) && f.window.trim() === "") && { at: f.when === "later" ? f.at : "", every: f.when === "repeat" ? f.every.trim() : "", window: f.window.trim(), zone: f.zone };
	return create(SpecSchema, {
		selector,
		continuous: f.continuous,
		user: isAction(f.kind) ? "" : f.user.trim(),
		work: { what: whatOf(f), parameters: f.kind === "kept" ? f.work?.parameters : values(false), secrets: Object.keys(secrets), undo: f.kind === "kept" ? f.work?.undo : undefined },
		secrets,
		terms: {
			name: f.name.trim(),
			reason: f.reason.trim(),
			timeoutSeconds: seconds(f.timeoutMinutes),
			trigger: f.onDrift ? { alert: "SensorDrift", limit: 1, periodSeconds: 3600 } : trigger,
			check: f.when === "check" ? { everySeconds: Number(f.checkSeconds) } : undefined,
			...f.retry,
			schedule: timed || f.whenOnline ? { ...timed, whenOnline: f.whenOnline } : undefined,
			rollout: staged
				? {
						canary: amountOf(f.canary),
						rings: f.rings.split(",").flatMap((ring) => amountOf(ring) ?? []),
						pauseSeconds: seconds(f.pauseMinutes),
						parallel: Number(f.parallel),
						stopAt: amountOf(f.stopAt),
						infrastructureLast: f.infrastructureLast,
					}
				: undefined,
		},
	});
}
