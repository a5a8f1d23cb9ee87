import type { ReactElement } from "react";
import { useCustomerNames } from "../api/customers";
import type { PendingClaim } from "../gen/local_pb";
import { shortSite } from "../lib/customer";
import { roleWord } from "../text";
import { useJoiningText } from "../text/joining";
import { inWords } from "../text/said";
import { Badge, Name, Note, Time } from "./parts";

/** The machine that asks to join, as it describes itself, and what an approver has to know of it. */
export function Who({ claim: c }: { claim: PendingClaim }): ReactElement {
	const t = useJoiningText();
	const nameOf = useCustomerNames();
	const facts = Object.entries(t.invites.facts).filter(([k]) => c.facts[k] && (k !== "os" || !c.facts.system));
	return (
		<div className="stack">
			<div className="who">
				<strong className="name">
					<Name>{c.name}</Name>
				</strong>
				<Badge>{c.serviceAccount ? t.common.serviceAccount : roleWord(c.role, t)}</Badge>
				{c.said.some((s) => s.code === "makes-admin") && <Badge tone="accent">{t.common.admin}</Badge>}
				{c.unconfirmed && <Badge tone="warn">{t.state.unconfirmed}</Badge>}
				{c.person !== "" && c.person !== c.name && <span className="dim">{t.invites.person(c.person)}</span>}
				{c.ownership === "byod" && <Badge tone="accent">{t.device.byod}</Badge>}
				{c.support !== "" && <Badge tone="accent">{t.joining.levels[c.support] ?? c.support}</Badge>}
				{c.customer !== "" && <Name>{[nameOf(c.customer), shortSite(c.site, c.customer)].filter(Boolean).join(", ")}</Name>}
				{c.renamed !== "" && <span className="dim">{t.joining.renamed(c.renamed)}</span>}
				{c.tags.map((tag) => (
					<Badge key={tag}>{tag}</Badge>
				))}
				<span className="dim small">
					{t.invites.from} <bdi className="mono">{c.from}</bdi> · <Time ms={Number(c.time)} />
				</span>
			</div>
			<div className="dim small">
				{facts.map(([k, word]) => (
					<span key={k} className="fact">
						{word} <Name>{c.facts[k] ?? ""}</Name>
					</span>
				))}
			</div>
			{c.warnings.map((warning, i) => (
				<Note key={warning} tone="warn">
					<bdi>{inWords(c.said[i], warning, t)}</bdi>
				</Note>
			))}
		</div>
	);
}
