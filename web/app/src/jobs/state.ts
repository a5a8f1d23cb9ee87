import { State } from "../gen/device_pb";
import { type Job, JobState } from "../gen/job_pb";
import type { Amount, Rollout } from "../gen/manifest_pb";
import type { JobText } from "../text/jobs";
import type { Tone } from "../ui/parts";

/** The states of a run, in the order in which they need attention. */
export const states = ["failed", "denied", "offline", "running", "done", "scheduled", "queued", "skipped", "cancelled"] as const;
export type StateWord = (typeof states)[number];

export const stateWord = (state: State): StateWord => states.find((word) => word === State[state]?.toLowerCase()) ?? "queued";

const tones: Partial<Record<StateWord, Tone>> = { failed: "bad", denied: "bad", offline: "warn", running: "accent", done: "ok" };
export const toneOfState = (state: StateWord): Tone => tones[state] ?? "";

const jobTones: Partial<Record<JobState, Tone>> = {
	[JobState.NEEDS_APPROVAL]: "warn",
	[JobState.RUNNING]: "accent",
	[JobState.ACTIVE]: "accent",
	[JobState.DONE]: "ok",
	[JobState.FAILED]: "bad",
	[JobState.STOPPED]: "bad",
	[JobState.EXPIRED]: "warn",
};
export const toneOfJob = (job: Job): Tone => jobTones[job.state] ?? "";

/** A crisis holds it back. The reason begins with job.HeldBack of the Go code. */
export const awaitsCrisis = (job: Job): boolean => job.reason.startsWith("a crisis holds it back");

export const isOver = (job: Job): boolean => job.state >= JobState.DONE;

export const recurs = (job: Job): boolean => Boolean(job.terms?.schedule?.every);

/** It has no end of its own: it is standing or recurring, a check or a remediation. */
export const isLasting = (job: Job): boolean => job.scope.length > 0 || Boolean(job.terms?.schedule?.every || job.terms?.check || job.terms?.trigger);

/** The action patch.apply as a sentence. It is undefined where the action has an option that the sentence would leave out. */
export function patchSentence(names: string[], options: Record<string, string>, { patchWords: w }: Pick<JobText, "patchWords">): string | undefined {
	const { security = "", hold = "", reboot, "remove-old-kernels": kernels = "", programs = "", ...others } = options;
	const areSwitchesPlain = [security, kernels, programs].every((value) => value === "" || value === "true");
	if (Object.keys(others).length > 0 || !areSwitchesPlain || (reboot !== "never" && reboot !== "auto")) {
		return undefined;
	}
	return [w.install(security === "true", names.join(", ")), hold && w.hold(hold), kernels && w.kernels, programs && w.programs, w.reboots[reboot]].filter(Boolean).join(", ");
}

/** patchSentence for a job's summary, unless that is quoted or cut. */
function patchTitle(summary: string, w: Pick<JobText, "patchWords">): string | undefined {
	const words = /^patch apply ([\w=,+:. -]+)$/.exec(summary)?.[1]?.split(" ");
	const isFlag = (word: string): boolean => word.startsWith("--");
	const options = words?.filter(isFlag).map((flag) => `${flag.slice(2)}${flag.includes("=") ? "" : "=true"}`.split(/=(.*)/, 2)) ?? [];
	return words && patchSentence(words.filter((word) => !isFlag(word)), Object.fromEntries(options), w);
}

/** A job's name, else its work; a line for the shell as it was typed. */
export function titleOf(job: Pick<Job, "summary" | "terms">, w: Pick<JobText, "updateTo" | "patchWords">): string {
	if (job.terms?.name) {
		return job.terms.name;
	}
	const version = /^warren update (\S+)$/.exec(job.summary)?.[1];
	if (version !== undefined) {
		return w.updateTo(version);
	}
	const line = /^(?:sh -c|script(?= ")) (\S+|".*")$/.exec(job.summary)?.[1];
	try {
		return line?.startsWith('"') ? String(JSON.parse(line)) : (line ?? patchTitle(job.summary, w) ?? job.summary);
	} catch {
		return job.summary; // quoted in a way that JSON does not have
	}
}

export const amountText = (a: Amount): string => (a.percent > 0 ? `${a.percent}%` : String(a.count));

/** How many machines each ring has. */
export function ringSizes(rollout: Rollout | undefined, targets: number): number[] {
	const ends = [rollout?.canary ?? [], rollout?.rings ?? []].flat().map((a) => a.count + Math.ceil((a.percent * targets) / 100));
	const sizes: number[] = [];
	let done = 0;
	for (const end of [...ends, targets].map((n) => Math.min(n, targets))) {
		if (end > done) {
			sizes.push(end - done);
			done = end;
		}
	}
	return sizes;
}

/** How far a ring is, counted from 1. During a pause the job's ring is the one before it. */
export function stageOf(job: Job, ring: number): keyof JobText["stages"] {
	if (ring < job.ring) {
		return "over";
	}
	if (ring > job.ring || job.state === JobState.NEEDS_APPROVAL) {
		return isOver(job) ? "never" : "waiting";
	}
	if (job.state === JobState.STOPPED || job.state === JobState.CANCELLED) {
		return "stopped";
	}
	if (job.counts.running) {
		return "running";
	}
	const later = ringSizes(job.terms?.rollout, job.targets - job.kept).reduce((sum, size, i) => (i < ring ? sum : sum + size), 0);
	const paused = job.next > 0 && later > 0 && (job.counts.queued ?? 0) + (job.counts.scheduled ?? 0) <= later;
	return paused || isOver(job) || job.state === JobState.ACTIVE ? "over" : "current";
}
