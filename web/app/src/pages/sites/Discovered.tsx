import { type ReactElement, useEffect, useState } from "react";
import { iconOfClass } from "../../agentless/model";
import { refresh } from "../../api/polled";
import type { Adopted, DiscoveredHost, Sweep } from "../../gen/discovery_pb";
import type { Site } from "../../gen/site_pb";
import { useAct } from "../../lib/act";
import { useNow } from "../../lib/clock";
import { words } from "../../lib/edit";
import { href } from "../../lib/router";
import { lasted } from "../../lib/time";
import { EditButton, Rows } from "../../site/parts";
import { Answer } from "../../ui/Answer";
import { Dialog } from "../../ui/Dialog";
import { FormDialog } from "../../ui/FormDialog";
import { Icon } from "../../ui/Icon";
import { Badge, Button, Card, Fault, Loading, Name, Note, TextField, Time } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { say } from "../../ui/toast";
import { discoveryService, useDiscovered } from "./queries";
import { useText } from "./text";

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const addressOf = (h: DiscoveredHost): string => h.host?.address ?? "";
const isNew = (h: DiscoveredHost): boolean => h.member === "" && h.sources.length === 0;

/** What the sweeps of a site's routes have found. It is for admins. */
export function Discovered({ site }: { site: Site }): ReactElement {
	const t = useText();
	const w = t.discovery;
	const found = useDiscovered(site.label);
	const [community, setCommunity] = useState("");
	const [began, setBegan] = useState(0);
	const [open, setOpen] = useState<"schedule" | "all" | DiscoveredHost>();
	const close = (): void => setOpen(undefined);
	// A sweep's own answer says why a subnet was not swept, which the last result may not.
	const [problems, setProblems] = useState<Sweep[]>([]);
	const { busy, error, run } = useAct();
	const sweep = async (): Promise<void> => {
		setBegan(Date.now());
		setProblems((await discoveryService.discover({ site: site.label, community: bytesOf(community) })).sweeps.filter((s) => s.problem !== ""));
		await refresh("agentless");
	};
	const fresh = found.data?.hosts.filter(isNew).length ?? 0;
	const every = found.data?.sweeps.find((s) => s.everyMs > 0)?.everyMs ?? 0;
	return (
		<Card
			title={w.title}
			className="discovered"
			flush
			actions={
				<div className="bar">
					{fresh > 1 && <EditButton onClick={() => setOpen("all")}>{w.adoptAll(fresh)}</EditButton>}
					<EditButton icon="sessions" onClick={() => setOpen("schedule")}>
						{w.schedule}
					</EditButton>
					<EditButton icon="search" disabled={busy} onClick={() => void run(sweep)}>
						{w.sweep}
					</EditButton>
				</div>
			}
		>
			<div className="pad stack">
				<div role="status">{busy && <Progress began={began} subnets={site.routes.map((r) => r.prefix).join(", ")} />}</div>
				{error !== null && <Fault error={error} />}
				<ul className="dim small">
					{found.data?.sweeps.map((s) => {
						const problem = problems.find((p) => p.subnet === s.subnet)?.problem ?? s.problem;
						return (
							<li key={s.subnet}>
								<span className="mono">{s.subnet}</span>: {s.time > 0n ? w.swept : w.neverSwept} {s.time > 0n && <Time ms={Number(s.time)} />}
								{s.everyMs > 0 && ` · ${t.agentless.every(s.everyMs)}`}
								{problem !== "" && (
									<Note tone="warn">
										<bdi>{problem}</bdi>
									</Note>
								)}
							</li>
						);
					})}
				</ul>
				<details className="fold small">
					<summary>{w.otherCommunity}</summary>
					<div className="slim-form">
						<TextField type="password" autoComplete="new-password" label={w.community} note={w.communityNote} value={community} set={setCommunity} />
					</div>
				</details>
			</div>
			<Answer of={found} rows={2}>
				{({ hosts, sweeps }) => (
					<Rows
						rows={hosts}
						id={addressOf}
						words={({ host: h, member, sources }) => [h?.address, h?.mac, h?.maker, h?.name, h?.model, h?.class, member, ...sources].join(" ")}
						filter={w.filter}
						empty={sweeps.some((s) => s.time > 0n) ? w.nothing : w.what}
						cells={[
							{
								header: t.invites.roles.device ?? "",
								cell: ({ host: h }) => (
									<div className="with-dot">
										<Icon name={iconOfClass(h?.class)} />
										<div>
											<span className="mono">{h?.address}</span>
											{h?.name && (
												<div className="dim small">
													<Name>{h.name}</Name>
												</div>
											)}
										</div>
									</div>
								),
							},
							{ header: t.inventory.model, hide: "s", cell: ({ host: h }) => <Name>{[h?.maker, h?.model].filter(Boolean).join(" · ") || "–"}</Name> },
							{ header: t.hosts.mac, hide: "m", look: "mono", cell: ({ host: h }) => <Name>{h?.mac || "–"}</Name> },
							{ header: w.ports, hide: "m", cell: ({ host: h }) => <Name>{h?.ports.join(", ") || "–"}</Name> },
							{ header: w.lastSeen, hide: "m", cell: (h) => <Time ms={Number(h.lastSeen)} /> },
							{
								header: t.common.state,
								cell: (h) =>
									isNew(h) ? (
										<EditButton icon="plus" label={w.adoptIt(addressOf(h))} onClick={() => setOpen(h)}>
											{w.adopt}
										</EditButton>
									) : (
										(h.member === "" ? h.sources : [h.member]).map((name) => (
											<div key={name}>
												<Badge>{h.member === "" ? w.polled : w.member}</Badge> <a href={href("devices", name)}>{name}</a>
											</div>
										))
									),
							},
						]}
					/>
				)}
			</Answer>
			{open === "schedule" && <Schedule site={site.label} every={every} community={community} close={close} />}
			{open !== undefined && open !== "schedule" && <Adopt site={site.label} host={open === "all" ? undefined : open} community={community} close={close} />}
		</Card>
	);
}

/** A sweep answers once, when it is done, so only its time can be shown. */
function Progress({ began, subnets }: { began: number; subnets: string }): ReactElement {
	const w = useText().discovery;
	return (
		<div className="bar">
			<progress aria-label={w.sweep} />
			{w.sweeping(subnets)}
			<span className="dim num" aria-hidden="true">
				{lasted(useNow(1000) - began)}
			</span>
		</div>
	);
}

const hour = 3_600_000;

function Schedule(props: { site: string; every: number; community: string; close: () => void }): ReactElement {
	const t = useText();
	const w = t.discovery;
	const [every, setEvery] = useState(String(props.every || 24 * hour));
	const [community, setCommunity] = useState(props.community);
	const intervals = [...new Set([hour / 4, hour, 6 * hour, 24 * hour, props.every, 0])];
	const submit = (): Promise<void> => discoveryService.schedule({ site: props.site, everyMs: Number(every), community: bytesOf(community) }).then(() => refresh("agentless"));
	return (
		<FormDialog title={w.scheduleTitle} verb={t.edit.sign} close={props.close} submit={submit}>
			<p>{w.scheduleWhat}</p>
			<Select label={w.schedule} value={every} set={setEvery} options={intervals.map((ms) => [String(ms), ms === 0 ? w.onRequest : t.agentless.every(ms)])} />
			{every !== "0" && <TextField type="password" autoComplete="new-password" label={w.community} note={w.communityNote} value={community} set={setCommunity} />}
		</FormDialog>
	);
}

/** Shows which source each host would get, and adds those. Without a host it is for all that are new. */
function Adopt({ site, host, community, close }: { site: string; host: DiscoveredHost | undefined; community: string; close: () => void }): ReactElement {
	const t = useText();
	const w = t.discovery;
	const [name, setName] = useState(host?.name ?? "");
	const [tags, setTags] = useState("");
	const [secret, setSecret] = useState(community);
	const [plan, setPlan] = useState<Adopted[]>();
	const { busy, error, run } = useAct();
	const ask = async (addresses: string[] | undefined, dryRun: boolean): Promise<Adopted[]> =>
		(await discoveryService.adopt({ site, addresses, all: addresses === undefined, name: name.trim(), tags: words(tags), secret: bytesOf(secret), dryRun })).adopted;
	useEffect(() => void run(async () => setPlan(await ask(host && [addressOf(host)], true))), []);
	// Only the hosts that were shown, whatever a sweep has found since.
	const adopt = async (): Promise<void> => {
		const results = await ask(plan?.map((a) => a.address), false);
		const left = results.filter((a) => a.problem !== "");
		if (left.length < results.length) {
			say(w.adopted(results.length - left.length));
		}
		await refresh("agentless");
		setPlan(left);
		if (left.length === 0) {
			close();
		}
	};
	return (
		<Dialog
			open
			close={close}
			title={host ? w.adoptIt(addressOf(host)) : w.adoptTitle}
			footer={
				<>
					<Button onClick={close}>{t.common.cancel}</Button>
					<Button look="main" type="submit" form="adopt" disabled={busy || !plan?.length}>
						{t.edit.sign}
					</Button>
				</>
			}
		>
			<p>{w.adoptWhat}</p>
			{plan === undefined && error === null && <Loading rows={2} />}
			<ul>
				{plan?.map((a) => (
					<li key={a.address}>
						<strong>{host ? name : a.name}</strong> <Name className="whole dim">{`${a.kind} ${a.target || a.address}`}</Name>
						{a.problem !== "" && (
							<Note tone="warn">
								<bdi>{a.problem}</bdi>
							</Note>
						)}
					</li>
				))}
			</ul>
			<form
				id="adopt"
				className="field-row"
				onSubmit={(e) => {
					e.preventDefault();
					void run(adopt);
				}}
			>
				{host && <TextField label={t.common.name} note={t.first.meshNote} value={name} set={setName} autoFocus />}
				<TextField label={t.common.tags} value={tags} set={setTags} />
				{plan?.some((a) => a.kind === "snmp") && <TextField type="password" autoComplete="new-password" label={w.community} note={w.communityNote} value={secret} set={setSecret} />}
			</form>
			{error !== null && <Fault error={error} />}
		</Dialog>
	);
}
