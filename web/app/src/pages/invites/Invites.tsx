import { type ReactElement, useState } from "react";
import { api } from "../../api/clients";
import { useCustomerNames } from "../../api/customers";
import { cache, usePending, useWhoami } from "../../api/queries";
import { useRights } from "../../api/rights";
import type { GrantRequest, InviteInfo, PendingClaim } from "../../gen/local_pb";
import { useAct } from "../../lib/act";
import { belongsTo, shortSite, useCustomer, useOfCustomer } from "../../lib/customer";
import { manages } from "../../lib/manages";
import { go, useRoute } from "../../lib/router";
import { roleWord } from "../../text";
import { useJoiningText } from "../../text/joining";
import { OthersHidden } from "../../ui/CustomerSwitch";
import { Confirm, Dialog } from "../../ui/Dialog";
import { InstallCommands, installerLink } from "../../ui/InstallerLink";
import { InviteDialog } from "../../ui/InviteDialog";
import { List } from "../../ui/List";
import { Await, Badge, Button, Card, Empty, Fault, Name, PageHead, Time, type Tone } from "../../ui/parts";
import { Phrase } from "../../ui/Phrase";
import { say } from "../../ui/toast";
import { Who } from "../../ui/Who";
import { ApproveAll } from "./ApproveAll";
import { OfferGrant } from "./OfferGrant";
import { useInvites } from "./queries";
import { hasMachines, RevokeInvite } from "./RevokeInvite";
import { Stay } from "./Stay";
import { useText } from "./text";

export default function Invites(): ReactElement {
	const t = useText();
	const route = useRoute();
	const who = useWhoami().data;
	const making = route.query.get("make");
	const works = useRights().works(useCustomer() || undefined);
	return (
		<div className="page">
			<PageHead
				title={t.invites.title}
				sub={t.invites.sub}
				actions={
					works && (
						<Button look="main" icon="plus" onClick={() => go("#/invites?make")}>
							{t.invites.make}
						</Button>
					)
				}
			/>
			<Pending customer={useCustomer()} />
			<Made admin={who?.admin ?? false} />
			{making !== null && <InviteDialog role={making} close={() => go("#/invites")} />}
		</div>
	);
}

/** The machines that wait for approval: those of the customer with that code, or all for "". */
export function Pending({ customer }: { customer: string }): ReactElement {
	const t = useText();
	const who = useWhoami().data;
	const w = useJoiningText().joining;
	const pending = usePending();
	const invites = useInvites().data;
	const ofCustomer = (label: string): boolean => belongsTo(customer, label);
	const [approving, setApproving] = useState<PendingClaim>();
	const [stay, setStay] = useState(0);
	const [handOver, setHandOver] = useState(false);
	const [rejecting, setRejecting] = useState<PendingClaim>();
	const [offer, setOffer] = useState<GrantRequest>();
	const refresh = (): void => {
		void cache.invalidateQueries({ queryKey: ["pending"] });
		void cache.invalidateQueries({ queryKey: ["devices"] });
		void cache.invalidateQueries({ queryKey: ["invites"] });
	};
	const rejectionWords = (c: PendingClaim): string => {
		if (c.unconfirmed) {
			return t.device.revokeWhat;
		}
		return invites?.some((i) => i.id === c.invite && i.lasting) ? w.rejectWhat : t.invites.rejectWhat;
	};
	const hidden = pending.data?.filter((c) => !ofCustomer(c.customer)).length ?? 0;
	const plain = pending.data?.filter((c) => c.plain && c.approvable && ofCustomer(c.customer)) ?? [];
	const [all, setAll] = useState<PendingClaim[]>();
	const approveAll = plain.length > 1 && <Button onClick={() => setAll(plain)}>{t.invites.approveAll(plain.length)}</Button>;
	return (
		<Card title={manages(who) ? t.invites.pending : t.invites.pendingAdmins} actions={approveAll} flush>
			<Await query={pending} rows={2} of="controllers">
				{(all) =>
					!all.some((c) => ofCustomer(c.customer)) ? (
						<Empty icon="check" title={t.invites.noPending}>
							{t.invites.noPendingHint}
						</Empty>
					) : (
						all.filter((c) => ofCustomer(c.customer)).map((c) => (
							<div className="claim" key={c.id}>
								<div className="stack">
									<Who claim={c} />
									{!c.unconfirmed && <Phrase words={c.phrase} />}
								</div>
								{c.approvable && (
									<div className="acts">
										<Button icon="close" onClick={() => setRejecting(c)}>
											{t.invites.reject}
										</Button>
										<Button look="main" icon="check" onClick={() => (setStay(0), setHandOver(false), setApproving(c))}>
											{c.unconfirmed ? t.invites.confirm : t.invites.approve}
										</Button>
									</div>
								)}
							</div>
						))
					)
				}
			</Await>
			<OthersHidden count={hidden} />
			{approving && (
				<Confirm
					open
					close={() => setApproving(undefined)}
					title={t.invites.approveTitle(approving.name)}
					verb={approving.unconfirmed ? t.invites.confirmVerb : t.invites.approveVerb}
					act={async () => {
						const res = await api.invites.approve({ id: approving.id, shown: approving.shown, seconds: BigInt(stay), replaces: handOver ? approving.namesake : "" });
						say(res.confirmed ? t.invites.confirmed(res.name) : t.invites.approved(res.name));
						setOffer(res.offer);
						refresh();
					}}
				>
					<Who claim={handOver ? { ...approving, person: approving.namesake } : approving} />
					{approving.unconfirmed ? (
						<p>{w.unconfirmed}</p>
					) : (
						<>
							<p>{t.invites.approveWhat}</p>
							<Phrase words={approving.phrase} big />
							<Stay claim={approving} seconds={stay} set={setStay} />
							{approving.namesake !== "" && (
								<label className="check">
									<input type="checkbox" checked={handOver} onChange={(e) => setHandOver(e.target.checked)} />
									<Name className="whole">{t.invites.handOver(approving.namesake)}</Name>
								</label>
							)}
						</>
					)}
				</Confirm>
			)}
			{all && <ApproveAll claims={all} close={() => setAll(undefined)} changed={refresh} />}
			{offer && <OfferGrant offer={offer} close={() => setOffer(undefined)} />}
			{rejecting && (
				<Confirm
					open
					close={() => setRejecting(undefined)}
					title={t.invites.rejectTitle(rejecting.name)}
					verb={t.invites.reject}
					danger
					act={async () => {
						await api.invites.reject({ id: rejecting.id });
						say(t.invites.rejected(rejecting.name));
						refresh();
					}}
				>
					<p>{rejectionWords(rejecting)}</p>
				</Confirm>
			)}
		</Card>
	);
}

/** What still works first, and of the others the newest. */
function newest(a: InviteInfo, b: InviteInfo): number {
	return Number(b.state === "open") - Number(a.state === "open") || Number(b.expires - a.expires);
}

const stateTones: Record<string, Tone> = { open: "ok", used: "", expired: "", revoked: "bad" };

function Made({ admin }: { admin: boolean }): ReactElement {
	const t = useText();
	const w = useJoiningText().joining;
	const invites = useInvites();
	const ofCustomer = useOfCustomer();
	const nameOf = useCustomerNames();
	const me = useWhoami().data?.technician;
	const { busy, error, run } = useAct();
	const [shown, setShown] = useState<{ link: string; windows: boolean }>();
	const show = (i: InviteInfo): void => void run(async () => setShown({ link: (await installerLink(i)).link, windows: i.role === "device" }));
	const [revoking, setRevoking] = useState<InviteInfo>();
	return (
		<Card title={t.invites.list} flush>
			{error !== null && <Fault error={error} />}
			<Await query={invites} of="controllers">
				{(list) =>
					!list.some((i) => ofCustomer(i.customer)) ? (
						<Empty icon="invites" title={t.invites.none}>
							{t.invites.noneHint}
						</Empty>
					) : (
						<List
							rows={list.filter((i) => ofCustomer(i.customer)).sort(newest)}
							id={(i) => i.id}
							cells={[
								{
									header: t.common.state,
									cell: (i) => <Badge tone={stateTones[i.state] ?? ""}>{t.invites.states[i.state] ?? i.state}</Badge>,
								},
								{
									header: t.invites.role,
									cell: (i) => (
										<>
											{i.serviceAccount ? t.common.serviceAccount : roleWord(i.role, t)} {i.admin && <Badge tone="accent">{t.common.admin}</Badge>}
											{i.ownership === "byod" && <Badge tone="accent">BYOD</Badge>} {i.support !== "" && <Badge>{w.levels[i.support] ?? i.support}</Badge>}
											{i.lasting && <Badge>{w.installer}</Badge>}
											{!i.approval && <Badge tone="warn">{w.noApproval}</Badge>}
											<div className="mono small dim hide-m">{i.id}</div>
										</>
									),
								},
								...(list.some((i) => i.customer !== "") ? [{ header: t.common.customer, cell: (i: InviteInfo) => <Name>{nameOf(i.customer) || "–"}</Name> }] : []),
								...(list.some((i) => i.site !== "") ? [{ header: t.common.site, cell: (i: InviteInfo) => <Name>{shortSite(i.site, i.customer) || "–"}</Name> }] : []),
								{
									header: t.invites.uses,
									hide: "s",
									look: "num nowrap",
									cell: (i) => (i.lasting ? i.used : <span title={t.invites.used(i.used, i.uses)}>{`${i.used} / ${i.uses}`}</span>),
								},
								{
									header: t.common.tags,
									hide: "s",
									cell: (i) => (
										<span className="tags">
											{i.tags.map((tag) => (
												<Badge key={tag}>{tag}</Badge>
											))}
										</span>
									),
								},
								{ header: t.invites.by, hide: "s", cell: (i) => <Name>{i.inviter}</Name> },
								{ header: t.invites.ends, cell: (i) => (i.state !== "open" ? "–" : i.lasting ? w.never : <Time ms={Number(i.expires) * 1000} />) },
								{
									header: t.invites.revoke,
									acts: true,
									cell: (i) =>
										(i.state === "open" || (admin && hasMachines(i))) && (
											<div className="row-acts">
												{i.lasting && i.inviter === me && (
													<Button slim disabled={busy} onClick={() => show(i)}>
														{w.showAgain}
													</Button>
												)}
												{(admin || i.inviter === me) && (
													<Button slim look="danger" onClick={() => setRevoking(i)}>
														{t.invites.revoke}
													</Button>
												)}
											</div>
										),
								},
							]}
						/>
					)
				}
			</Await>
			<OthersHidden count={invites.data?.filter((i) => i.state === "open" && !ofCustomer(i.customer)).length} />
			{shown && (
				<Dialog open close={() => setShown(undefined)} title={w.installer}>
					<InstallCommands {...shown} />
				</Dialog>
			)}
			{revoking && <RevokeInvite invite={revoking} close={() => setRevoking(undefined)} />}
		</Card>
	);
}
