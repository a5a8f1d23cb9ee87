import { type ReactElement, useState } from "react";
import { useCustomerNames } from "../../api/customers";
import { refresh } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import { useRights } from "../../api/rights";
import { secretService, useSecrets } from "../../api/secrets";
import type { Secret } from "../../gen/secrets_pb";
import { useCustomer } from "../../lib/customer";
import { finder } from "../../lib/filter";
import { useTitle } from "../../lib/page";
import { Answer } from "../../ui/Answer";
import { Confirm } from "../../ui/Dialog";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { Badge, Button, Card, Details, Empty, Name, Note, PageHead, Search, Time } from "../../ui/parts";
import { page } from "./page";
import { Reveal } from "./Reveal";
import { SecretForm } from "./SecretForm";
import { useText } from "./text";
import "../../styles/continuity.css";

type Action = "edit" | "remove" | "open" | "pass" | "sealAgain";

export default function Secrets(): ReactElement {
	const w = useText().secrets;
	const customer = useCustomer();
	const mayAdd = useRights().works(customer || undefined);
	const nameOf = useCustomerNames();
	const who = useWhoami().data;
	const me = who?.technician ?? "";
	const answer = useSecrets({ customer });
	const [search, setSearch] = useState("");
	const [doing, setDoing] = useState<{ what: "add" } | { what: Action; secret: Secret }>();
	const close = (): void => setDoing(undefined);
	const about = (s: Secret): string => [s.customer && nameOf(s.customer), s.componentName, s.note].filter(Boolean).join(" · ");
	const action = (what: Action, secret: Secret): ReactElement => (
		<Button slim aria-label={`${w[what]}: ${secret.name}`} onClick={() => setDoing({ what, secret })}>
			{w[what]}
		</Button>
	);
	const cells: Cell<Secret>[] = [
		{
			header: w.name,
			cell: (s) => (
				<>
					<Name className="whole">{s.name}</Name>
					<div className="dim small">
						<Name className="whole">{about(s)}</Name>
					</div>
					{s.readers.length < Math.max(1, s.needs) && <Badge tone="bad">{w.tooFew}</Badge>}
					{s.recovery in w.recoveryStates && <Badge tone="warn">{w.recoveryStates[s.recovery]}</Badge>}
					{s.lostAs && <Badge tone="warn">{w.compare(s.lostAs)}</Badge>}
					{s.exposedTo.length > 0 && <Badge tone="warn">{w.exposed(s.exposedTo.join(", "))}</Badge>}
				</>
			),
		},
		{
			header: w.openedBy,
			cell: (s) => (
				<>
					<Name className="whole">{s.needs > 1 ? w.some(s.needs, s.readers.join(", ")) : s.readers.join(", ")}</Name>
					{s.recovery === "sealed" && <div className="dim small">{w.orRecovery}</div>}
				</>
			),
		},
		{
			header: w.actions,
			acts: true,
			cell: (s) => (
				<div className="secret-actions">
					{s.readers.includes(me) && action("open", s)}
					{s.readers.includes(me) && s.needs > 1 && s.readers.length > 1 && action("pass", s)}
					{(who?.admin || s.author === me) && action("edit", s)}
					{(who?.admin || s.author === me) && s.recovery in w.recoveryStates && s.needs === 1 && s.readers.includes(me) && action("sealAgain", s)}
					{(who?.admin || s.author === me) && action("remove", s)}
				</div>
			),
		},
	];
	return (
		<div className="page secrets">
			<PageHead
				title={useTitle(page)}
				sub={w.sub}
				actions={
					mayAdd && (
						<Button look="main" onClick={() => setDoing({ what: "add" })}>
							{w.add}
						</Button>
					)
				}
			/>
			<Answer of={answer}>
				{({ secrets, freshness }) => (
					<>
						{freshness?.stale && (
							<Note tone="warn">
								{w.stale} <Time ms={Number(freshness.confirmed)} />
								<Details>
									<bdi>{freshness.stale}</bdi>
								</Details>
							</Note>
						)}
						{freshness && freshness.unheard.length > 0 && <Note tone="warn">{w.unheard(freshness.unheard.join(", "))}</Note>}
						{secrets.length > 10 && <Search value={search} set={setSearch} label={w.search} />}
						<Card flush>
							{secrets.length === 0 ? (
								<Empty icon={page.icon} title={w.none}>
									{w.noneHint}
								</Empty>
							) : (
								<More rows={secrets.filter((s) => secrets.length <= 10 || finder(search)(`${s.name} ${about(s)}`))} first={100}>
									{(rows) => <List rows={rows} id={(s) => s.name} cells={cells} />}
								</More>
							)}
						</Card>
					</>
				)}
			</Answer>
			{doing?.what === "add" && <SecretForm me={me} close={close} />}
			{doing?.what === "edit" && <SecretForm me={me} old={doing.secret} close={close} />}
			{(doing?.what === "open" || doing?.what === "pass") && <Reveal me={me} secret={doing.secret} passing={doing.what === "pass"} close={close} />}
			{doing?.what === "sealAgain" && (
				<Confirm open close={close} title={w.sealAgainTitle(doing.secret.name)} verb={w.sealAgain} act={() => secretService.save({ name: doing.secret.name, ifRevision: doing.secret.revision, recovery: true }).then(() => refresh("secrets"))}>
					<p>{w.sealAgainWhat}</p>
				</Confirm>
			)}
			{doing?.what === "remove" && (
				<Confirm open danger close={close} title={w.removeTitle(doing.secret.name)} verb={w.remove} act={() => secretService.remove({ name: doing.secret.name }).then(() => refresh("secrets"))}>
					<p>{w.removeWhat}</p>
				</Confirm>
			)}
		</div>
	);
}
