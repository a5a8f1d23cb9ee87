import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { refresh, usePolled } from "../../api/polled";
import { proposals } from "../../api/proposals";
import { useWhoami } from "../../api/queries";
import type { Proposal } from "../../gen/proposal_pb";
import { Machines } from "../../jobs/parts";
import { go, href } from "../../lib/router";
import { useText } from "../../text";
import { Answer } from "../../ui/Answer";
import { Confirm, Dialog } from "../../ui/Dialog";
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
	if (all.length === 0) {
		return null;
	}

	const open = all.filter((p) => p.state === "open");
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
			{shown.length === 0 && <footer>{w.noneOpen}</footer>}
			{chosen !== undefined && <Review id={chosen} close={() => setChosen(undefined)} />}
		</Card>
	);
}

function Title({ proposal }: { proposal: Proposal }): ReactElement {
	const w = useJobText().proposals;
	const nameOf = useCustomerNames();
	return (
		<>
			<Name>{proposal.summary}</Name>
			<div className="dim small">
				<Name>{[proposal.author, proposal.customer && nameOf(proposal.customer), w.devices(proposal.devices.length)].filter(Boolean).join(" · ")}</Name>
			</div>
		</>
	);
}

/** Shows all that a proposal would run. The signature covers the digest of exactly what is on the screen. */
function Review({ id, close }: { id: string; close: () => void }): ReactElement {
	const w = useJobText().proposals;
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
		<Confirm key="sign" open close={close} title={w.proposal} verb={w.sign} keep={w.later} instead={<Button onClick={() => setRejecting(true)}>{w.rejectFirst}</Button>} act={sign}>
			<Details proposal={p} />
			<p className="small dim">{w.yours}</p>
		</Confirm>
	);
}

function Details({ proposal: p }: { proposal: Proposal }): ReactElement {
	const w = useJobText().proposals;
	return (
		<div className="stack proposal">
			<section>
				<h3>{w.words(p.author, p.serviceAccount)}</h3>
				<blockquote>
					<bdi>{p.reason}</bdi>
				</blockquote>
			</section>
			{p.parts.map((part) => (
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
