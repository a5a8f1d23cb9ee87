import type { ReactElement } from "react";
import { AuditAct, type AuditParty, AuditPartyKind, type AuditRecord } from "../gen/audit_pb";
import { roleWord, type Text, useText } from "../text";
import { Name, Time, type Tone } from "./parts";

export function actWord(record: AuditRecord, t: Text): string {
	const { act, actors, target } = record;
	if (act === AuditAct.MACHINE_REVOKED && actors.some((a) => target !== undefined && hex(a.id) === hex(target.id))) {
		return t.audit.leftMesh;
	}
	if (record.after.some((v) => v.name === "removed")) {
		return t.audit.machineRemoved;
	}
	if (record.before.some((v) => v.name === "unconfirmed") && !record.after.some((v) => v.name === "unconfirmed")) {
		return t.audit.machineConfirmed;
	}
	return documentWord(record, t) ?? runWord(record, t) ?? t.audit.acts[act] ?? t.audit.acts[0] ?? "";
}

/** A document's record has its kind as the first word of the target. */
function documentWord({ act, target }: AuditRecord, t: Text): string | undefined {
	const { jobs, thresholdsChanged, receiversChanged } = t.audit;
	const words = new Map([
		["job", jobs.signed],
		["job-approval", jobs.approved],
		["job-cancellation", jobs.cancelled],
		["script", jobs.script],
		["customer-thresholds", thresholdsChanged],
		["customer-receivers", receiversChanged],
	]);
	return act === AuditAct.DOCUMENT_CHANGED ? words.get(target?.name.split(" ")[0] ?? "") : undefined;
}

/** The log has each run of a job as a session. */
function runWord({ act, after }: AuditRecord, t: Text): string | undefined {
	const w = t.audit.jobs;
	const words: Partial<Record<AuditAct, string>> = { [AuditAct.SESSION_OPENED]: w.started, [AuditAct.SESSION_ENDED]: w.ended, [AuditAct.SESSION_REFUSED]: w.denied };
	return after.some((v) => v.name === "verb" && v.value === "run") ? words[act] : undefined;
}

export function actTone(act: AuditAct): Tone {
	switch (act) {
		case AuditAct.MACHINE_REVOKED:
		case AuditAct.TECHNICIAN_REVOKED:
		case AuditAct.SESSION_REFUSED:
		case AuditAct.CLAIM_REFUSED:
		case AuditAct.CONTROLLER_REMOVED:
			return "bad";
		case AuditAct.MACHINE_ADMITTED:
		case AuditAct.TECHNICIAN_ADMITTED:
		case AuditAct.CONTROLLER_NAMED:
		case AuditAct.MESH_FOUNDED:
			return "ok";
		case AuditAct.POLICY_REPLACED:
		case AuditAct.SITE_CHANGED:
		case AuditAct.INVITE_MADE:
			return "accent";
		default:
			return "";
	}
}

export function partyName(p: AuditParty | undefined): string {
	if (p === undefined || p.kind === AuditPartyKind.UNSPECIFIED) {
		return "";
	}
	return p.name !== "" ? p.name : hex(p.id).slice(0, 12);
}

/** What an act was done to: an invite is called by the role it is for. */
export function targetName(p: AuditParty | undefined, t: Text): string {
	return p?.kind === AuditPartyKind.INVITE ? roleWord(p.name, t) || partyName(p) : partyName(p);
}

export function hex(bytes: Uint8Array): string {
	return Array.from(bytes, (b) => b.toString(16).padStart(2, "0")).join("");
}

/** A few records, one line each. */
export function AuditLines({ records }: { records: AuditRecord[] }): ReactElement {
	const t = useText();
	if (records.length === 0) {
		return <p className="pad dim">{t.audit.empty}</p>;
	}
	return (
		<ul className="log">
			{records.map((r) => (
				<li key={String(r.sequence)}>
					<span className="say">
						<span>{actWord(r, t)}</span>
						{/* Who asks to join is what counts, not the invite. */}
						{targetName(r.target, t) !== "" && r.act !== AuditAct.MACHINE_CLAIMED && (
							<strong className="name">
								<Name>{targetName(r.target, t)}</Name>
							</strong>
						)}
						<span className="dim name">
							<Name>{t.audit.byWhom(r.actors.map(partyName).filter(Boolean).join(", "))}</Name>
						</span>
					</span>
					<span className="dim small">
						<Time ms={Number(r.time)} />
					</span>
				</li>
			))}
		</ul>
	);
}
