import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { refresh, usePolled } from "../../api/polled";
import { proposals } from "../../api/proposals";
import { useWhoami } from "../../api/queries";
import type { Proposal } from "../../gen/proposal_pb";
import { visible } from "../../jobs/answers";
import { Machines, whenText } from "../../jobs/parts";
import { go, href } from "../../lib/router";
import { useText } from "../../text";
import { Answer } from "../../ui/Answer";
import { OthersHidden } from "../../ui/CustomerSwitch";
import { Confirm, Dialog } from "../../ui/Dialog";
import { Facts } from "../../ui/Facts";
import { List } from "../../ui/List";
import { More } from "../../ui/More";
import { Badge, Button, Card, Name, Time } from "../../ui/parts";
import { type Scope, useProposals } from "../../work/queries";
import { useJobText } from "./text";

/** The jobs that others have proposed. The card is not there in a mesh that has none. */
export function Proposals({ scope }: { scope: Scope }): ReactElement | null {
	const t = useText();
	const w = useJobText().proposals;
	const [withEnded, setWithEnded] = useState(false);
	const [chosen, setChosen] = useState<string>();
	const all = useProposals(scope, true).data ?? [];
	const open = all.filter((p) => p.state === "open");
	const openAnywhere = useProposals({ ...scope, customer: "" }, true).data?.filter((p) => p.state === "open") ?? [];
	const hidden = openAnywhere.length - open.length;
	if (all.length + hidden === 0) {
		return null;
	}

	const shown = withEnded ? all : open;
	const toggle = open.length < all.length && <Button onClick={() => setWithEnded(!withEnded)}>{withEnded ? w.hideEnded : w.showEnded(all.length - open.length)}</Button>;
	return (
		<Card title={w.title} actions={toggle} flush>
			{shown.length > 0 && (
				<More rows={shown} first={20}>
					{(rows) => (
						<List
							rows={rows}
							id={(p) => p.id}
							cells={[
								{ header: w.proposal, look: "job-title", cell: (p) => <Title proposal={p} /> },
								{ header: t.common.state, hide: "s", cell: (p) => <Badge tone={p.state === "open" ? "warn" : ""}>{w.states[p.state] ?? p.state}</Badge> },
								{ header: w.made, hide: "m", cell: (p) => <Time ms={Number(p.created)} /> },
								{ header: w.decision, cell: (p) => <Button onClick={() => setChosen(p.id)}>{p.state === "open" ? w.review : w.show}</Button> },
							]}
						/>
					)}
				</More>
			)}
			{shown.length + hidden === 0 && <footer>{w.noneOpen}</footer>}
			<OthersHidden count={hidden} />
			{chosen !== undefined && <Review id={chosen} close={() => setChosen(undefined)} />}
		</Card>
	);
}

function Title({ proposal }: { proposal: Proposal }): ReactElement {
	const w = useJobText().proposals;
	const nameOf = useCustomerNames();
	const when = visible(whenText({ schedule: proposal.schedule }, useJobText()));
	return (
		<>
			<Name>{proposal.name || proposal.summary.replace(/^script -(?= |$)/, w.unnamedScript)}</Name>
			<div className="small">
				<Name>{proposal.reason}</Name>
			</div>
			<div className="dim small">
				<Name>{[proposal.author, proposal.customer && nameOf(proposal.customer), w.devices(proposal.devices.length), when].filter(Boolean).join(" · ")}</Name>
			</div>
		</>
	);
}

/** Shows all that a proposal would run. The signature covers the digest of exactly what is on the screen. */
function Review({ id, close }: { id: string; close: () => void }): ReactElement {
	const jobWords = useJobText();
	const w = jobWords.proposals;
	const me = useWhoami().data?.technician;
	const [isRejecting, setRejecting] = useState(false);
	const got = usePolled(["jobs", "proposal", id], (call) => proposals.get({ id }, call), { every: 15_000 });
	const p = got.data;
	if (p?.state !== "open") {
		return (
			<Dialog open close={close} title={w.proposal}>
				<Answer of={got}>{(whole) => <Details proposal={whole} />}</Answer>
			</Dialog>
		);
	}

	const isOwn = p.author === me;
	const reject = async (reason: string): Promise<void> => {
		await proposals.reject({ id, reason });
		await refresh("jobs");
	};
	if (isOwn || isRejecting) {
		return (
			<Confirm key="reject" open close={close} title={w.proposal} verb={isOwn ? w.takeBack : w.reject} keep={w.later} danger reasoned act={reject}>
				<Details proposal={p} />
			</Confirm>
		);
	}

	const sign = async (): Promise<void> => {
		const { job } = await proposals.approve({ id, digest: p.digest });
		void refresh("jobs");
		go(href("jobs", job));
	};
	return (
		<Confirm key="sign" open close={close} title={w.proposal} verb={p.schedule?.at ? jobWords.signLater : w.sign} keep={w.later} instead={<Button onClick={() => setRejecting(true)}>{w.rejectFirst}</Button>} act={sign}>
			<Details proposal={p} />
			<p className="small dim">{w.yours}</p>
		</Confirm>
	);
}

function Details({ proposal: p }: { proposal: Proposal }): ReactElement {
	const t = useText();
	const jobWords = useJobText();
	const w = jobWords.proposals;
	// The name and the time stand above in words. Every other term stays as the node lists it.
	const isInWords = (line: string): boolean => /^(?:name|schedule\.at): /.test(line) || (Boolean(p.schedule?.at) && line.startsWith("schedule.zone: "));
	const parts = p.parts.map((part) => (part.name === "terms" ? { ...part, lines: part.lines.filter((line) => !isInWords(line)) } : part)).filter((part) => part.lines.length > 0);
	return (
		<div className="stack proposal">
			<section>
				<h3>{w.words(p.author, p.serviceAccount)}</h3>
				<blockquote>
					<bdi>{p.reason}</bdi>
				</blockquote>
			</section>
			<Facts
				list={[
					[t.common.name, p.name],
					[jobWords.when, visible(whenText({ schedule: p.schedule }, jobWords))],
				]}
			/>
			{parts.map((part) => (
				<section key={part.name}>
					<h3>{w.parts[part.name] ?? part.name}</h3>
					<pre>{part.lines.join("\n")}</pre>
				</section>
			))}
			<section>
				<h3>{w.runsAs(p.user, p.devices.length)}</h3>
				<Machines names={p.devices} />
			</section>
			{p.state === "expired" && <p>{w.expired}</p>}
			{p.job !== "" && <a href={href("jobs", p.job)}>{w.signedBy(p.decidedBy)}</a>}
			{p.state === "rejected" && (
				<p>
					{w.rejectedBy(p.decidedBy)} <bdi>{p.answer}</bdi>
				</p>
			)}
		</div>
	);
}
