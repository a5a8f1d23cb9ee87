import { type ReactElement, useState } from "react";
import { api } from "../../api/clients";
import { useCustomerNames } from "../../api/customers";
import type { PendingClaim } from "../../gen/local_pb";
import { useAct } from "../../lib/act";
import { shortSite } from "../../lib/customer";
import { Dialog } from "../../ui/Dialog";
import { Button, Fault, Name, Note } from "../../ui/parts";
import { say } from "../../ui/toast";
import { useText } from "./text";

/** How many machines are approved between two steps of the progress. */
const batchSize = 50;

/** Lists plain devices by invite, and approves exactly those. Machines that come later are not among them. */
export function ApproveAll({ claims, close, changed }: { claims: PendingClaim[]; close: () => void; changed: () => void }): ReactElement {
	const t = useText();
	const { busy, error, run } = useAct();
	const [approved, setApproved] = useState(0);
	const [failed, setFailed] = useState<Record<string, string>>();
	const approve = async (): Promise<void> => {
		const reasons: Record<string, string> = {};
		let count = 0;
		try {
			for (let first = 0; first < claims.length; first += batchSize) {
				const batch = claims.slice(first, first + batchSize).map(({ id, shown }) => ({ id, shown }));
				const answer = await api.invites.approveMany({ claims: batch });
				Object.assign(reasons, answer.failed);
				count += answer.approved.length;
				setApproved(count);
			}
		} finally {
			changed();
		}
		say(t.invites.approvedOf(count, claims.length));
		if (count === claims.length) {
			close();
		} else {
			setFailed(reasons);
		}
	};
	const footer = (
		<>
			<Button onClick={close}>{failed ? t.common.close : t.common.cancel}</Button>
			{!failed && (
				<Button look="main" disabled={busy} onClick={() => void run(approve)}>
					{t.invites.approveAllVerb}
				</Button>
			)}
		</>
	);
	const invites = [...new Set(claims.map((c) => c.invite))];
	return (
		<Dialog open close={close} title={t.invites.approveAllTitle(claims.length)} footer={footer}>
			{error !== null && <Fault error={error} />}
			{(busy || failed) && <p role="status">{t.invites.approvedOf(approved, claims.length)}</p>}
			{failed ? (
				claims
					.filter((c) => c.id in failed)
					.map((c) => (
						<Note key={c.id} tone="warn">
							<Name className="whole">{`${c.name}: ${failed[c.id] ?? ""}`}</Name>
						</Note>
					))
			) : (
				<>
					<p>{t.invites.approveAllWhat}</p>
					{invites.map((invite) => (
						<OfInvite key={invite} claims={claims.filter((c) => c.invite === invite)} />
					))}
				</>
			)}
		</Dialog>
	);
}

function OfInvite({ claims }: { claims: PendingClaim[] }): ReactElement | null {
	const t = useText();
	const nameOf = useCustomerNames();
	const [first] = claims;
	if (first === undefined) {
		return null;
	}
	const terms = [t.invites.inviteFrom(first.invite, first.inviter), nameOf(first.customer), shortSite(first.site, first.customer), ...first.tags];
	return (
		<section>
			<h3>
				<Name className="whole">{terms.filter(Boolean).join(" · ")}</Name>
			</h3>
			<ul className="changes">
				{claims.map((c) => (
					<li key={c.id}>
						<strong>
							<Name className="whole">{c.renamed || c.name}</Name>
						</strong>
						<div className="dim small">
							<Name className="whole">{[c.facts.system ?? c.facts.os, c.from].filter(Boolean).join(" · ")}</Name>
						</div>
					</li>
				))}
			</ul>
		</section>
	);
}
