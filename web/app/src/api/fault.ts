import { fromBinary } from "@bufbuild/protobuf";
import { base64Decode } from "@bufbuild/protobuf/wire";
import { Code, ConnectError } from "@connectrpc/connect";
import { FaultSchema } from "../gen/fault_pb";
import type { Said } from "../text/said";

/** What a call that has failed did to the thing that it was to change. */
export type Outcome = "unchanged" | "partial" | "unknown";

/** What a person needs to know of an error. */
export interface Problem {
	kind: string;
	/** The node's own words, in English. */
	message: string;
	/** Ready to follow "try: "; empty where nothing helps. */
	hint: string;
	/**
	 * What to name to somebody who helps: the id under which the node's log has
	 * it, where it was written down, then the kind, and a stable word where there
	 * is one.
	 */
	id: string;
	/** Message and hint, for the page's language. */
	said?: Said | undefined;
	/** The message is the page's own, and in its language. */
	isOwn?: boolean;
	/** Missing where nothing was to be changed. */
	outcome?: Outcome | undefined;
}

/** An error that the node told in another way than a call's. */
export class Told extends Error {
	constructor(readonly problem: Problem) {
		super(problem.message);
	}
}

/** An error in the page's own words. */
export const refusal = (message: string): Told => new Told({ kind: "invalid", message, hint: "", id: "", isOwn: true });

/** The outcomes of errors, which api/outcome.ts notes. */
export const outcomes = new WeakMap<object, Outcome>();

const command = /(?:^|\s)--[a-z]|\bwarren (?!on |as )[a-z]/;

/** The parts of a hint that name no flag and no command, since those help on the command line only. */
export const hintOf = (hint = ""): string => (command.test(hint) ? hint.split(/, or |; (?:or )?/).filter((part) => !command.test(part)).join(", or ") : hint);

/** The ID of the problem that the node itself cannot be reached. */
export const noNode = "unavailable/no-node";

export function problemOf(e: unknown): Problem {
	if (e instanceof Told) {
		return e.problem;
	}
	if (e instanceof ConnectError) {
		const fault = e.findDetails(FaultSchema)[0];
		const common = { message: e.rawMessage, outcome: outcomes.get(e) };
		if (fault !== undefined) {
			return { ...common, kind: fault.kind, hint: hintOf(fault.hint), id: idOf(fault), said: fault.said };
		}
		// fetch fails with a TypeError where nobody listens, which Connect calls Unknown.
		const kind = kindOf(e.code);
		return { ...common, kind, hint: "", id: e.code === Code.Unknown ? noNode : `${kind}/${Code[e.code] ?? e.code}` };
	}
	return { kind: "internal", message: e instanceof Error ? e.message : String(e), hint: "", id: "internal/page" };
}

function idOf(fault: { id: string; kind: string; reason: string }): string {
	const word = fault.reason === "" ? fault.kind : `${fault.kind}/${fault.reason}`;
	return fault.id === "" ? word : `${fault.id} (${word})`;
}

/** Reads what the node answers in the place of what was asked for, as JSON. */
export function toldIn(body: unknown, otherwise: string): Told {
	const b = objectOf(body);
	const message = typeof b.message === "string" && b.message !== "" ? b.message : otherwise;
	const detail = Array.isArray(b.details) ? objectOf(b.details[0]).value : undefined;
	if (typeof detail === "string") {
		try {
			const fault = fromBinary(FaultSchema, base64Decode(detail));
			return new Told({ kind: fault.kind, message, hint: hintOf(fault.hint), id: idOf(fault), said: fault.said });
		} catch {
			// Another detail than ours; the message is there.
		}
	}
	return new Told({ kind: "internal", message, hint: "", id: "internal/page" });
}

/** An error as the node says it of a terminal or a desktop. */
export interface ToldError {
	kind?: string;
	message?: string;
	hint?: string;
	id?: string;
	said?: { code?: string; args?: string[] };
}

export function toldOf(e: ToldError): Problem {
	const kind = e.kind ?? "internal";
	const said = e.said === undefined ? undefined : { code: e.said.code ?? "", args: e.said.args ?? [] };
	return { kind, message: e.message ?? "", hint: hintOf(e.hint), id: idOf({ id: e.id ?? "", kind, reason: "" }), said };
}

export function objectOf(v: unknown): Record<string, unknown> {
	return typeof v === "object" && v !== null ? (v as Record<string, unknown>) : {};
}

function kindOf(code: Code): string {
	switch (code) {
		case Code.InvalidArgument:
			return "invalid";
		case Code.PermissionDenied:
		case Code.Unauthenticated:
			return "denied";
		case Code.NotFound:
			return "not found";
		case Code.AlreadyExists:
		case Code.Aborted:
		case Code.FailedPrecondition:
			return "conflict";
		case Code.Unavailable:
		case Code.DeadlineExceeded:
		case Code.Canceled:
		case Code.Unknown:
			return "unavailable";
		default:
			return "internal";
	}
}
