import { AuditAct, type AuditRecord, type AuditValue } from "../gen/audit_pb";

/** What the log has of one session, from its first record to its last. */
export interface Past {
	id: string;
	/** The record that began it, or the only one there is. */
	first: AuditRecord;
	/** How it ended; undefined while it runs, or where that was never told. */
	last: AuditRecord | undefined;
	refused: boolean;
	verb: string;
	user: string;
	/** Why it ended, was refused, or what happened in it. */
	cause: string;
	/** The record by which an admin has ended it. */
	endedBy?: AuditRecord;
	/** The ID of its recording, if it has one. */
	recording: string | undefined;
}

/** How a device's note begins that names a recording: see session/recording's Mark. */
const mark = /^(?:terminal|command|desktop) recording ([0-9a-f]{32})[^;]*(?:; )?/;

/** The ID of the recording that a record of a session names. */
export const recordingOf = (r: AuditRecord): string | undefined => mark.exec(r.after.find((v) => v.name === "cause")?.value ?? "")?.[1];

/** A value of a record for a list, with a word or two in place of a recording's ID and hash. */
export function withoutMark(value: AuditValue, words: { recorded: string; recordedInPart: string }): AuditValue {
	const shorten = (found: string): string => (found.includes(" and is cut short") ? words.recordedInPart : words.recorded) + (found.endsWith("; ") ? "; " : "");
	return value.name === "cause" ? { ...value, value: value.value.replace(mark, shorten) } : value;
}

const acts = new Set([AuditAct.SESSION_OPENED, AuditAct.SESSION_ENDED, AuditAct.SESSION_REFUSED, AuditAct.SESSION_NOTED]);

/** One row a session, the newest first. */
export function pastSessions(records: readonly AuditRecord[]): Past[] {
	const by = new Map<string, Past>();
	for (const r of records) {
		if (!acts.has(r.act)) {
			continue;
		}
		const value = (name: string): string => r.after.find((v) => v.name === name)?.value ?? "";
		const id = value("session") || String(r.sequence);
		const past = by.get(id) ?? { id, first: r, last: undefined, refused: false, verb: "", user: "", cause: "", recording: undefined };
		by.set(id, past);
		past.verb ||= value("verb");
		past.user ||= value("os_user");
		if (value("cause").startsWith("ended the session of ")) {
			past.endedBy = r;
		} else {
			past.cause = value("cause").replace(mark, "") || past.cause;
		}
		past.recording ??= recordingOf(r);
		past.refused ||= r.act === AuditAct.SESSION_REFUSED;
		if (r.act === AuditAct.SESSION_ENDED) {
			past.last = r;
		}
	}
	return [...by.values()].reverse();
}
