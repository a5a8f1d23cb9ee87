import { create, equals } from "@bufbuild/protobuf";
import type { Job } from "../gen/job_pb";
import { type Amount, type Work, WorkSchema } from "../gen/manifest_pb";
import { joinArguments } from "../scripts/arguments";
import { blank, type Form, type Kind, type Shell, shells, specOf } from "./form";
import { amountText } from "./state";

function workForm({ what, parameters, secrets }: Work): Partial<Form> {
	switch (what.case) {
		case "command": {
			const shell = Object.keys(shells).find((name) => name === what.value.argv[0]);
			return { kind: "command", shell: (shell ?? "sh") as Shell, command: what.value.argv.at(-1) ?? "" };
		}
		case "script": {
			const variables = [...Object.entries(parameters).map(([name, value]) => ({ name, value, secret: false })), ...secrets.map((name) => ({ name, value: "", secret: true }))];
			return { kind: "script", script: new TextDecoder().decode(what.value.text), origin: what.value, args: joinArguments(what.value.args), variables };
		}
		case "action": {
			const { name, args, options: o } = what.value;
			const [group, verb = ""] = name.split(".");
			const kinds: Record<string, Kind> = { "patch.apply": "patch", "software.install": "install", "software.remove": "uninstall", "power.reboot": "reboot", "power.shutdown": "shutdown" };
			return {
				kind: kinds[name] ?? "service",
				names: args.join(group === "software" ? "\n" : " "),
				serviceVerb: group === "service" ? verb : blank.serviceVerb,
				properties: group === "software" ? Object.entries(o).map(([key, value]) => `${key}=${value}`).join("\n") : "",
				securityOnly: o.security === "true",
				removeOldKernels: o["remove-old-kernels"] === "true",
				programs: o.programs === "true",
				hold: o.hold ?? "",
				reboot: o.reboot === "auto",
				delayMinutes: o.delay === undefined ? "" : String(Number(o.delay) / 60),
				message: o.message ?? "",
			};
		}
		default:
			return {};
	}
}

/** The form that signs a job again as it is. Work that no fields can say is kept as it was signed. */
export function formOf(job: Job, work: Work): Partial<Form> {
	const { schedule: s, rollout: r, trigger, check, name = "", reason = "", timeoutSeconds, retries = 0, retrySeconds = 0 } = job.terms ?? {};
	const amount = (a: Amount | undefined): string => (a ? amountText(a) : "");
	const minutes = (seconds = 0): string => (seconds > 0 ? String(seconds / 60) : "");
	const fields = workForm(work);
	const same = equals(WorkSchema, work, specOf({ ...blank, ...fields }, []).work ?? create(WorkSchema));
	return {
		...(same ? fields : { kind: "kept", work, variables: work.secrets.map((name) => ({ name, value: "", secret: true })) }),
		user: job.user,
		when: check ? "check" : trigger ? "alert" : s?.every ? "repeat" : s?.at || s?.window ? "later" : "now",
		at: s?.at ?? "",
		every: s?.every || blank.every,
		window: s?.window ?? "",
		zone: s?.zone ?? "",
		whenOnline: s?.whenOnline ?? false,
		continuous: job.scope.length > 0,
		checkSeconds: String(check?.everySeconds ?? blank.checkSeconds),
		alert: trigger?.alert ?? "",
		limit: String(trigger?.limit ?? blank.limit),
		periodSeconds: String(trigger?.periodSeconds ?? blank.periodSeconds),
		canary: amount(r?.canary),
		rings: r?.rings.map(amountText).join(", ") ?? "",
		pauseMinutes: minutes(r?.pauseSeconds),
		parallel: r?.parallel ? String(r.parallel) : "",
		stopAt: amount(r?.stopAt),
		infrastructureLast: r?.infrastructureLast ?? false,
		timeoutMinutes: minutes(timeoutSeconds),
		retry: { retries, retrySeconds },
		name,
		reason,
	};
}

/** A job's machines as the field for them takes it. A scope's filter comes last, and is what decides. */
export const machinesOf = (job: Job, targets: string[]): string => job.scope.at(-1)?.match(/^where (.+)/s)?.[1] ?? (job.scope.length > 0 ? job.scope : targets).join(", ");
