import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { acceptances } from "../../api/patches";
import { refresh } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import type { MachineVulnerabilities, VulnerabilityFinding } from "../../gen/vulnerability_pb";
import { useTask } from "../../jobs/Act";
import { useAct } from "../../lib/act";
import { distinctCustomers } from "../../lib/customer";
import { manages } from "../../lib/manages";
import { useLanguage } from "../../lib/settings";
import { dayOf } from "../../lib/time";
import { useText } from "../../text";
import { word } from "../../text/word";
import { Dialog } from "../../ui/Dialog";
import { Facts } from "../../ui/Facts";
import { FormDialog } from "../../ui/FormDialog";
import { More } from "../../ui/More";
import { Button, Fault, Name, TextField } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { FixPlan, firstNames } from "./FixPlan";
import { useJobText } from "./text";

/** A finding with its machines. rank is highest for the most urgent one. */
export type FindingRow = VulnerabilityFinding & { id: string; rank: number; affected: MachineVulnerabilities[] };

const dayMs = 86_400_000;
const acceptanceDays = [30, 90, 180, 365];

/** Names machines in expressions of 50 each, since a selector's words are limited in number and in length. */
function selectorOf(machines: MachineVulnerabilities[]): string[] {
	const words: string[] = [];
	for (let at = 0; at < machines.length; at += 50) {
		const ids = machines.slice(at, at + 50).map((m) => m.id);
		words.push(`device.id in ${JSON.stringify(ids)}`);
	}
	return words;
}

/** Shows one finding, and offers to fix it, or to accept its risk. */
export function FindingDialog({ finding, close }: { finding: FindingRow; close: () => void }): ReactElement {
	const t = useText();
	const { patches, vulnerabilities: w } = useJobText();
	const language = useLanguage();
	const who = useWhoami().data;
	const [jobDialog, openJob] = useTask();
	const [isAccepting, setAccepting] = useState(false);
	const { busy, error, run } = useAct();
	const managed = finding.affected.filter((m) => manages(who, m.customer));
	const isAccepted = finding.state === "accepted";

	if (jobDialog) {
		return <>{jobDialog}</>;
	}
	if (isAccepting) {
		return <AcceptDialog cve={finding.cve} machines={managed} close={close} />;
	}

	const withdraw = async (): Promise<void> => {
		await acceptances.accept({ cve: finding.cve, selector: selectorOf(managed), remove: true });
		await refresh("vulnerabilities");
		close();
	};
	const decision = (
		<Button disabled={busy} onClick={isAccepted ? () => void run(withdraw) : () => setAccepting(true)}>
			{isAccepted ? w.withdraw : w.accept}
		</Button>
	);
	const record = (
		<a href={`https://www.cve.org/CVERecord?id=${encodeURIComponent(finding.cve)}`} target="_blank" rel="noreferrer">
			cve.org
		</a>
	);
	const exploited = finding.exploited === undefined ? t.state.unknown : finding.exploited ? w.exploitedYes : w.exploitedNo;
	return (
		<Dialog open close={close} title={<Name className="whole">{finding.cve}</Name>} footer={managed.length > 0 ? decision : undefined}>
			<Facts
				list={[
					[t.common.state, word(w.states, finding.state)],
					[w.acceptedUntil, isAccepted && `${dayOf(Number(finding.acceptedUntil), language)} · ${finding.acceptedBy}: ${finding.acceptedReason}`],
					[w.exploitedColumn, exploited],
					[patches.urgency, word(patches.urgencies, finding.urgency) || t.state.unknown],
					["EPSS", finding.epss?.toLocaleString(language, { style: "percent", maximumFractionDigits: 1 })],
					[w.packages, finding.packages.join(", ") || finding.source],
					[w.installed, finding.installed],
					[w.fixedIn, finding.fixed],
					[w.advisories, finding.advisories.join(", ")],
					[w.description, finding.cve.startsWith("CVE-") && record],
					[w.byMachine, firstNames(finding.affected.map((m) => m.device))],
				]}
			/>
			{finding.state === "fixable" && <FixPlan selector={selectorOf(finding.affected)} filter={{ cve: finding.cve }} openJob={openJob} />}
			{error !== null && <Fault error={error} />}
		</Dialog>
	);
}

function AcceptDialog({ cve, machines, close }: { cve: string; machines: MachineVulnerabilities[]; close: () => void }): ReactElement {
	const t = useText();
	const w = useJobText().vulnerabilities;
	const [days, setDays] = useState("90");
	const [reason, setReason] = useState("");
	const nameOf = useCustomerNames();
	// A risk is accepted for each customer in turn, so the machines of several begin unticked.
	const [ids, setIds] = useState(distinctCustomers(machines.map((m) => m.customer || "-")).length > 1 ? [] : machines.map((m) => m.id));
	const chosen = machines.filter((m) => ids.includes(m.id));
	const accept = async (): Promise<void> => {
		const until = BigInt(Date.now() + Number(days) * dayMs);
		await acceptances.accept({ cve, selector: selectorOf(chosen), until, reason: reason.trim() });
		await refresh("vulnerabilities");
	};
	return (
		<FormDialog title={w.acceptTitle(cve)} verb={w.accept} close={close} submit={accept} waiting={chosen.length === 0}>
			<fieldset className="stack">
				<legend>{w.acceptWhat}</legend>
				{machines.length > 1 && (
					<div>
						<Button slim onClick={() => setIds(chosen.length < machines.length ? machines.map((m) => m.id) : [])}>
							{chosen.length < machines.length ? t.edit.all(machines.length) : t.edit.none}
						</Button>
					</div>
				)}
				<More rows={machines} first={20}>
					{(rows) =>
						rows.map((m) => (
							<label key={m.id} className="check">
								<input type="checkbox" checked={ids.includes(m.id)} onChange={(e) => setIds(e.target.checked ? [...ids, m.id] : ids.filter((id) => id !== m.id))} />
								<Name className="whole">{[m.device, nameOf(m.customer)].filter(Boolean).join(" · ")}</Name>
							</label>
						))
					}
				</More>
			</fieldset>
			<Select label={w.duration} value={days} set={setDays} options={acceptanceDays.map((n) => [String(n), w.days(n)])} />
			<TextField label={t.common.reason} note={t.common.reasonNote} value={reason} set={setReason} required maxLength={200} spellCheck autoFocus />
		</FormDialog>
	);
}
