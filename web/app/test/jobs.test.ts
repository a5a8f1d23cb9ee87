import { create, toJson } from "@bufbuild/protobuf";
import { expect, it } from "vitest";
import { ResultSchema, State } from "../src/gen/device_pb";
import { JobSchema, JobState, SpecSchema } from "../src/gen/job_pb";
import { RolloutSchema } from "../src/gen/manifest_pb";
import { LibraryScriptSchema } from "../src/gen/script_pb";
import { answersOf, outputText } from "../src/jobs/answers";
import { blank, type Form, isHeld, specOf } from "../src/jobs/form";
import { ringSizes, stageOf, titleOf } from "../src/jobs/state";
import { de } from "../src/text/de.jobs";
import { en } from "../src/text/en.jobs";

const bytes = (text: string) => new TextEncoder().encode(text);
const spec = (form: Partial<Form>) => specOf({ ...blank, ...form }, ["web-1"]);

it("gives a job that runs now neither a schedule nor a rollout", () => {
	const form = { ...blank, command: " df -h | tail -1 ", at: "2030-01-01T03:00", window: "01:00-02:00", pauseMinutes: "5" };
	expect(toJson(SpecSchema, spec(form))).toEqual({ selector: ["web-1"], work: { command: { argv: ["sh", "-c", "df -h | tail -1"] } }, terms: {} });
	expect([isHeld(form), isHeld({ ...form, whenOnline: true }), isHeld({ ...form, when: "later" })]).toEqual([false, true, true]);
});

it("hands a command line to the shell that was chosen, as one argument", () => {
	const argv = (shell: Form["shell"]) => spec({ command: "dir C:\\ & ver", shell }).work?.what.value;
	expect(argv("cmd")).toMatchObject({ argv: ["cmd", "/c", "dir C:\\ & ver"] });
	expect(argv("powershell")).toMatchObject({ argv: ["powershell", "-NoProfile", "-NonInteractive", "-Command", "dir C:\\ & ver"] });
});

it("reads schedules and amounts", () => {
	const { terms } = spec({ when: "repeat", at: "2030-01-01T03:00", zone: "UTC", canary: "1", rings: "10 %, 50", pauseMinutes: "2", stopAt: "5%" });
	expect(terms?.schedule).toMatchObject({ at: "", every: "0 3 * * *", zone: "UTC" });
	expect(terms?.rollout).toMatchObject({ canary: { count: 1 }, rings: [{ percent: 10 }, { count: 50 }], pauseSeconds: 120, parallel: 0, stopAt: { percent: 5 } });
});

it("keeps secrets out of the work", () => {
	const variables = [
		{ name: "DIR", value: "/tmp", secret: false },
		{ name: "TOKEN", value: "sesame", secret: true },
		{ name: "", value: "unnamed", secret: false },
	];
	const { work, secrets } = spec({ kind: "script", script: "true", variables });
	expect([work?.parameters, work?.secrets, secrets]).toEqual([{ DIR: "/tmp" }, ["TOKEN"], { TOKEN: "sesame" }]);
});

it("sends only what a library's script declares, and its secrets apart", () => {
	const library = create(LibraryScriptSchema, { declared: true, parameters: [{ name: "DAYS" }, { name: "DIR" }, { name: "constructor" }, { name: "TOKEN", secret: true }] });
	const { work, secrets } = spec({ kind: "script", library, values: { DAYS: "", DIR: "/tmp", TOKEN: "sesame" }, variables: [{ name: "OLD", value: "x", secret: false }] });
	expect([work?.parameters, work?.secrets, secrets]).toEqual([{ DIR: "/tmp" }, ["TOKEN"], { TOKEN: "sesame" }]);
});

it.each<[Partial<Form>, object]>([
	[{ kind: "reboot" }, { name: "power.reboot", options: {} }],
	[{ kind: "shutdown", delayMinutes: "0" }, { name: "power.shutdown", options: { delay: "0" } }],
	[{ kind: "service", names: "nginx, cron", serviceVerb: "disable" }, { name: "service.disable", args: ["nginx", "cron"] }],
	[{ kind: "process", names: "812:Web Content" }, { name: "process.kill", args: ["812:Web Content"], options: { signal: "TERM" } }],
	[{ kind: "patch", hold: "linux-* php" }, { name: "patch.apply", options: { "remove-old-kernels": "true", hold: "linux-*,php", reboot: "never" } }],
	[{ kind: "patch", removeOldKernels: false, programs: true, names: "winget:Git.Git" }, { name: "patch.apply", args: ["winget:Git.Git"], options: { programs: "true", reboot: "never" } }],
	[{ kind: "patch", removeOldKernels: false }, { name: "patch.apply", options: { reboot: "never" } }],
])("makes an action of %j", (form, action) => {
	expect(spec(form).work?.what.value).toEqual({ $typeName: "warren.job.v1.Action", args: [], options: {}, ...action });
});

it("groups equal answers, failures first", () => {
	const result = (device: string, state: State, stdout = "", reason = "") => create(ResultSchema, { node: device, device, state, stdout: bytes(stdout), reason });
	const answers = answersOf([
		result("a", State.DONE, "rare"),
		result("b", State.DONE, "usual\n"),
		result("c", State.DONE, "usual\n"),
		result("d", State.OFFLINE, "", "d is offline and does not answer"),
		result("e", State.OFFLINE, "", "e is offline and does not answer"),
		result("f", State.FAILED, "usual\n"),
	]);
	expect(answers.map((a) => `${a.state} ${a.machines.map((m) => m.name)}: ${a.stdout}${a.reason}`)).toEqual([
		"failed f: usual",
		"offline d,e: … is offline and does not answer",
		"done b,c: usual",
		"done a: rare",
	]);
});

it("shows output as text that hides nothing", () => {
	expect(outputText(bytes("\x1b[31mred\x1b[0m\x1b]0;title\x07\r\nfailed\rok\t\u202e\x08\n"))).toBe("red\nfailed\nok\t\ufffd\ufffd");
	expect(outputText(new Uint8Array([0xff, 0x41]))).toBe("\ufffdA");
});

it("sizes rings as the rollout does", () => {
	const rollout = create(RolloutSchema, { canary: { count: 2 }, rings: [{ percent: 10 }, { percent: 50 }, { count: 99 }] });
	expect([ringSizes(rollout, 15), ringSizes(rollout, 1), ringSizes(undefined, 3)]).toEqual([[2, 6, 7], [1], [3]]);
});

it("shows the ring before a pause as finished", () => {
	const terms = { rollout: { canary: { count: 1 }, pauseSeconds: 600 } };
	const stages = (counts: Record<string, number>) =>
		[1, 2].map((ring) => stageOf(create(JobSchema, { state: JobState.WAITING, targets: 4, ring: 1, rings: 2, next: 1n, terms, counts }), ring));
	expect(stages({ done: 1, queued: 3 })).toEqual(["over", "waiting"]);
	expect(stages({ scheduled: 1, queued: 3 })).toEqual(["current", "waiting"]);
});

it("calls a job by its command line", () => {
	const summaries = ["sh -c uptime", 'sh -c "echo \\"a\\""', 'sh -c "a b" "c d"', 'sh -c "cut off...', "service restart cron"];
	expect(titleOf({ summary: 'script "Clean up"' }, en)).toBe("Clean up");
	expect(spec({ kind: "script", script: "#!/bin/sh\n\n# Clean up\nrm x" }).work?.what.value).toMatchObject({ name: "Clean up" });
	expect(summaries.map((summary) => titleOf({ summary }, en))).toEqual(["uptime", 'echo "a"', ...summaries.slice(2)]);
});

it("calls an update of warren by its version", () => {
	expect([en, de].map((w) => titleOf({ summary: "warren update 1.2.0~rc1" }, w))).toEqual(["Update warren to 1.2.0~rc1", "warren auf 1.2.0~rc1 aktualisieren"]);
});
